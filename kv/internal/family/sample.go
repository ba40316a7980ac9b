package family

import (
	"math"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

const errCountRange = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

// sampleOptions parses the arguments "key [count [option]]" of HRANDFIELD and its
// relatives. The count is 1 by default.
func sampleOptions(c *command.Call, option string) (count int64, with, ok bool) {
	if len(c.Args) == 2 {
		return 1, false, true
	}
	if count, ok = c.Integer(2); !ok {
		return 0, false, false
	}
	with = len(c.Args) > 3
	switch {
	case count == math.MinInt64:
		c.Fail(errCountRange)
	case len(c.Args) > 4 || with && !command.Is(c.Args[3], option):
		c.Fail(command.ErrSyntax)
	case with && max(count, -count) > math.MaxInt64/2:
		c.Fail("ERR value is out of range")
	default:
		return count, with, true
	}
	return 0, false, false
}

// randomNames returns HRANDFIELD key [count [WITHVALUES]] or SRANDMEMBER key [count].
func randomNames(kind keyspace.Type) func(*command.Call) {
	return func(c *command.Call) {
		if kind == keyspace.TypeSet && len(c.Args) > 3 {
			c.Fail(command.ErrSyntax)
			return
		}
		count, values, ok := sampleOptions(c, "WITHVALUES")
		if !ok || c.Checking() {
			return
		}
		d := openSample(c, kind, count)
		n, indexes := d.Sample(d.Len(), count)
		if len(c.Args) > 2 {
			c.Array(n)
		} else if n == 0 {
			c.Null()
		}
		for i := range indexes {
			if e := d.Entries.At(i); values {
				c.Array(2)
				c.Bytes(d.Name(e))
				c.Bytes(e.Value)
			} else {
				c.Bytes(d.Name(e))
			}
		}
	}
}

// openSample is openNames for a sample of some size.
func openSample(c *command.Call, kind keyspace.Type, count int64) draft.Dictionary {
	if kind != keyspace.TypeHash || count != 1 && count != -1 {
		return openNames(c, kind)
	}
	h := draft.OpenHash(c, c.Args[1])
	return h.LiveForOneDraw()
}
