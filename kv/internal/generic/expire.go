package generic

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// expireKey returns EXPIRE key time [NX | XX | GT | LT], or one of its relatives. unit is the option of SET for the
// same kind of time.
func expireKey(unit string) func(*command.Call) {
	seconds, relative := unit[0] == 'E', !strings.HasSuffix(unit, "AT")
	return func(c *command.Call) { setExpiry(c, seconds, relative) }
}

// setExpiry sets the expiry of a key, relative to now or as a date.
func setExpiry(c *command.Call, seconds, relative bool) {
	var o value.ExpireOptions
	if refusal := o.Parse(c.Args[3:]); refusal != "" {
		c.Fail(refusal)
		return
	}
	n, ok := c.Integer(2)
	if !ok {
		return
	}
	ms, ok := command.Millis(n, seconds)
	if ok && !c.Checking() {
		ms, ok = c.Expiry(command.Moment{Given: ms, Relative: relative})
	}
	if !ok {
		c.Fail(value.BadExpireTime(c.Spec.Name))
		return
	}
	if c.Checking() {
		return
	}
	it, found := c.Peek(c.Args[1])
	if found && relative && o.Shortens() {
		c.Present() // a clock that is ahead would refuse too much
	}
	found = found && o.Allow(it.Expiry(), ms)
	if found && ms <= 0 {
		c.Del(it.Key()) // before the epoch; 0 would mean never
	} else if found {
		c.SetExpiry(it, ms)
	}
	if found && ms <= c.Now {
		c.Note(c.Args[1], keyspace.Deleted)
	}
	c.Yes(found)
}

// persist implements PERSIST key.
func persist(c *command.Call) {
	it, ok := c.Peek(c.Args[1])
	ok = ok && it.Expiry() != 0
	if ok {
		c.SetExpiry(it, 0)
	}
	c.Yes(ok)
}

// keyTime returns TTL key or one of its relatives, which reply with the time to live or with the date, rounded to
// units of the given number of ms. The reply is -1 for a key without expiry and -2 for an absent key.
func keyTime(unit int64, relative bool) func(*command.Call) {
	return func(c *command.Call) {
		it, ok := c.Peek(c.Args[1])
		n := int64(-2)
		switch {
		case ok && it.Expiry() == 0:
			n = -1
		case ok:
			n = value.TimeLeft(c, it.Expiry(), unit, relative)
		}
		c.Out = resp.AppendInt(c.Out, n)
	}
}

// keepingSeconds is the time to live that leaves a client enough time to repeat a failed read. A shorter one may be meant as a deletion.
const keepingSeconds = 60

// livesAtLeast returns the [command.Keeps] of EXPIRE or PEXPIRE, for a time in the unit of that command.
func livesAtLeast(least int64) command.Keeps {
	return func(args [][]byte) bool {
		ttl, ok := resp.ParseInt(args[2])
		return ok && ttl >= least
	}
}
