package family

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

// lengthOf returns the command that counts the entries of a type, such as HLEN key.
func lengthOf(kind keyspace.Type) func(*command.Call) {
	return func(c *command.Call) {
		if !c.Checking() {
			v := draft.Open(c, c.Args[1], kind)
			c.Number(v.Len())
		}
	}
}

// indexRange converts an inclusive range of a command to a range of n entries. Negative
// indexes count from the end.
func indexRange(start, stop int64, n int) (from, to int) {
	if start < 0 {
		start = max(start+int64(n), 0)
	}
	if stop < 0 {
		stop += int64(n)
	}
	stop = min(stop, int64(n)-1)
	if start > stop {
		return 0, 0
	}
	return int(start), int(stop) + 1
}

// removeNames returns the command that removes names of a type, such as HDEL key field ...
func removeNames(kind keyspace.Type, event string) func(*command.Call) {
	return func(c *command.Call) {
		if c.Checking() {
			return
		}
		d := draft.OpenDictionary(c, c.Args[1], kind)
		d.InPlace()
		removed := d.RemoveAll(c.Args[2:])
		d.Save(event)
		c.Number(removed)
	}
}

// hasName returns the command that looks for a name of a type, such as HEXISTS key field.
func hasName(kind keyspace.Type) func(*command.Call) {
	return func(c *command.Call) {
		if !c.Checking() {
			d := draft.OpenDictionary(c, c.Args[1], kind)
			c.Yes(d.Has(c.Args[2]))
		}
	}
}
