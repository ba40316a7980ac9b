package family

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

// lengthOf returns the command that counts the entries of a type, such as LLEN key.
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

// openNames opens the hash or set of the first key for reading. It leaves out expired fields.
func openNames(c *command.Call, kind keyspace.Type) draft.Dictionary {
	if kind != keyspace.TypeHash {
		return draft.OpenDictionary(c, c.Args[1], kind)
	}
	h := draft.OpenHash(c, c.Args[1])
	return h.Live()
}
