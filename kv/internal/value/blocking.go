package value

import (
	"math"
	"math/big"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

const (
	errTimeoutNegative = "ERR timeout is negative"
	errTimeoutNotFloat = "ERR timeout is not a float or out of range"
)

// ErrCount refuses the COUNT of a pop or a move.
const ErrCount = "ERR count should be greater than 0"

// ParseTimeout checks argument i, the timeout of a blocking command.
func ParseTimeout(c *command.Call, i int) bool {
	ms, ok := parseSeconds(c, i)
	if c.Wait != nil {
		c.Wait.Timeout = ms
	}
	return ok
}

// parseSeconds parses argument i, a timeout in seconds, and rounds it up.
func parseSeconds(c *command.Call, i int) (ms int64, ok bool) {
	if n, whole := resp.ParseInt(c.Args[i]); whole && n >= 0 && n <= math.MaxInt32 {
		return n * 1000, true
	}
	f, ok := ParseLongFloat(c, c.Args[i], errTimeoutNotFloat)
	if !ok {
		return 0, false
	}
	ms, accuracy := f.Mul(f, big.NewFloat(1000)).Int64()
	if ms > math.MaxInt64/2 && c.Has(release.ValkeyErrors) { // its end would have no date
		c.Fail("ERR timeout is out of range")
		return 0, false
	}
	if ms < 0 || ms == math.MaxInt64 {
		c.Fail(errTimeoutNegative)
		return 0, false
	}
	if accuracy == big.Below {
		ms++
	}
	return ms, true
}

// ParseSide parses argument i, which names an end of a collection.
func ParseSide(c *command.Call, i int, first, last string) (atLast, ok bool) {
	atLast = command.Is(c.Args[i], last)
	ok = atLast || command.Is(c.Args[i], first)
	if !ok {
		c.Fail(command.ErrSyntax)
	}
	return atLast, ok
}

// MultiPop parses the arguments "[timeout] numkeys key ... first|last [COUNT n]" of LMPOP,
// ZMPOP and their blocking forms.
func MultiPop(c *command.Call, first, last string) (keys [][]byte, atLast bool, count int64, ok bool) {
	from := c.Spec.FirstKey
	n, ok := c.AtLeast(from-1, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return nil, false, 0, false
	}
	if n >= int64(len(c.Args)-from) {
		c.Fail(command.ErrSyntax)
		return nil, false, 0, false
	}
	end := from + int(n)
	atLast, ok = ParseSide(c, end, first, last)
	p := OptionsFrom(c, end+1)
	for p.Check(ok); p.More(); {
		if count == 0 && p.Takes("COUNT", 1) {
			count = p.AtLeast(1, ErrCount)
		} else {
			p.Fail(command.ErrSyntax)
		}
	}
	ok = p.OK()
	if ok && c.Spec.Flags&command.Blocking != 0 {
		ok = ParseTimeout(c, 1)
	}
	if c.Wait != nil {
		c.Wait.Count, c.Wait.AtLast = max(count, 1), atLast
	}
	return c.Args[from:end], atLast, max(count, 1), ok
}

// FirstFilled returns the value of the first existing key. Without one it replies null.
func FirstFilled(c *command.Call, keys [][]byte, kind keyspace.Type) (draft.Collection, bool) {
	for _, key := range keys {
		if v := draft.Open(c, key, kind); v.Existed {
			return v, true
		}
		c.WrongType = c.WrongType && !c.Waiting
	}
	c.Null()
	return draft.Collection{}, false
}
