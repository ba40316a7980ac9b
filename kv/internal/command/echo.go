package command

import "strconv"

// Echo gives a write command its own form in the feed. Without one, the feed
// compares the old and the new value of each changed key, which is always right. A command needs
// an Echo where that would send a whole value for a small change, as for each edit of a list.
//
// The function runs after a command that has changed something, and gets its first changed key. It
// returns one command with the same effect in Redis 6.2 to 8 and Valkey 9. That command sees
// no expired key among the keys of the original one. An echo that has recorded its commands itself returns nil.
// If the data has decided the effect, the command leaves that decision in a field such as [Call.CreatedPaths].
type Echo func(c *Call, changed []byte) [][]byte

// Echoer is a watcher of the space that follows each [Echo].
type Echoer interface {
	// Echo calls run, and records the result of form in place of its changes.
	Echo(c *Call, run func(*Call), form Echo)
	// Sharing reports that the next change gives a key the tree of another key.
	Sharing()
	// Deletion records the DEL of a key.
	Deletion(db uint8, key []byte)
}

// EchoDeletion lets an [Echo] record the DEL of a key in any database, before its own command.
func (c *Call) EchoDeletion(db uint8, key []byte) { c.echoer().Deletion(db, key) }

// echoer returns the watcher that is an Echoer, or nil. A space has at most one.
func (c *Call) echoer() Echoer {
	if c.Space != nil {
		for _, w := range c.Space.Watchers() {
			if e, ok := w.(Echoer); ok {
				return e
			}
		}
	}
	return nil
}

// around returns a command that lets the watcher of the space record its echo.
func (form Echo) around(run func(*Call)) func(*Call) {
	return func(c *Call) {
		if e := c.echoer(); e != nil {
			e.Echo(c, run, form)
		} else {
			run(c)
		}
	}
}

// The common echoes.
var (
	// AsGiven repeats a command that has the same options and the same result in all those servers.
	// A command loses this echo when it gets an option that one of them lacks.
	// Do not copy it to a new command: a replica that lacks the command would diverge.
	AsGiven Echo = func(c *Call, _ []byte) [][]byte { return c.Args }

	// AsExpiry serves a command that changes only the expiry of a key, or removes it.
	AsExpiry Echo = func(c *Call, key []byte) [][]byte {
		switch it, exists := c.DB.Get(c.Shard, key); {
		case !exists:
			return [][]byte{[]byte("DEL"), key}
		case it.Expiry() == 0:
			return [][]byte{[]byte("PERSIST"), key}
		default:
			return [][]byte{[]byte("PEXPIREAT"), key, strconv.AppendInt(nil, max(c.DateOf(it.Expiry()), 1), 10)}
		}
	}
)
