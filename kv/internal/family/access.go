package family

import (
	"diskv/internal/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// restoreAccess applies the options of RESTORE to the key that it has just stored.
func restoreAccess(c *command.Call, key []byte, o restoreOptions) {
	switch it, _ := c.DB.Get(c.ShardOf(key), key); {
	case o.frequency >= 0:
		it.SetAccess(c.Now, o.frequency)
	case o.idle > 0 && !c.Settings.Policy.LFU():
		it.Touch((c.Now/1000 - min(o.idle, keyspace.AccessSeconds/2)) * 1000)
	}
}

// objectUse implements OBJECT IDLETIME and OBJECT FREQ key. In the log both return 0.
func objectUse(c *command.Call) {
	describeObject(c, func(it keyspace.Item) {
		idle, frequency := c.Env.Use(it, c.Now)
		switch freq := c.Spec.Name == "freq"; {
		case freq && !c.Settings.Policy.LFU():
			c.Fail(command.ErrNoLFU)
		case c.Logged:
			c.Number(0)
		case freq:
			c.Out = resp.AppendInt(c.Out, frequency)
		default:
			c.Out = resp.AppendInt(c.Out, idle)
		}
	})
}

// touch implements TOUCH key ..., which CLIENT NO-TOUCH does not affect.
func touch(c *command.Call) {
	before := c.NoTouch
	c.NoTouch = false
	exists(c)
	c.NoTouch = before
}
