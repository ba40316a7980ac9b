package value

import (
	"math"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

// LengthOf returns the command that counts the entries of a type, such as LLEN key.
func LengthOf(kind keyspace.Type) func(*command.Call) {
	return func(c *command.Call) {
		if !c.Checking() {
			v := draft.Open(c, c.Args[1], kind)
			c.Number(v.Count())
		}
	}
}

// IndexRange converts an inclusive range of a command to a range of n entries. Negative
// indexes count from the end.
func IndexRange(start, stop int64, n int) (from, to int) {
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

// Window is the option LIMIT offset count. A negative count means all.
type Window struct{ Offset, Count int64 }

// Narrow returns the window's part of a range. A negative offset leaves nothing.
func (w Window) Narrow(from, to int, reverse bool) (int, int) {
	if w.Offset < 0 || w.Offset >= int64(to-from) {
		return from, from
	}
	skip := int(w.Offset)
	n := to - from - skip
	if w.Count >= 0 {
		n = int(min(int64(n), w.Count))
	}
	if reverse {
		return to - skip - n, to - skip
	}
	return from + skip, from + skip + n
}

// FewToSort is the number of elements up to which a sort needs no batch. It belongs to the log
// format.
const FewToSort = 64

// CountLimit parses the arguments "[LIMIT n]" from argument i on. 0 means no limit.
// takesApprox also accepts APPROX, which has no effect.
func CountLimit(c *command.Call, i int, takesApprox bool) (limit int64, ok bool) {
	p := OptionsFrom(c, i)
	for p.More() {
		switch {
		case p.Takes("LIMIT", 1):
			limit = p.AtLeast(0, "ERR LIMIT can't be negative")
		case takesApprox && p.Flag("APPROX"):
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return limit, p.OK()
}

const errCountRange = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

// SampleOptions parses the arguments "key [count [option]]" of HRANDFIELD and its
// relatives. The count is 1 by default.
func SampleOptions(c *command.Call, option string) (count int64, with, ok bool) {
	if len(c.Args) == 2 {
		return 1, false, true
	}
	count, ok = c.Integer(2)
	if !ok {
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

// ReplySample appends the reply of HRANDFIELD or SRANDMEMBER, for the results of [SampleOptions].
func ReplySample(d *draft.Dictionary, count int64, withValues bool) {
	c := d.C
	n, indexes := d.Sample(d.Len(), count)
	if len(c.Args) > 2 {
		c.Array(n)
	} else if n == 0 {
		c.Null()
	}
	for i := range indexes {
		if e := d.Entries.At(i); withValues {
			c.Array(2)
			c.Bytes(d.Name(e))
			c.Bytes(e.Value)
		} else {
			c.Bytes(d.Name(e))
		}
	}
}
