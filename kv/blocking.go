package kv

import (
	"math"
	"math/big"

	"diskv/internal/resp"
)

const (
	errTimeoutNegative = "ERR timeout is negative"
	errTimeoutNotFloat = "ERR timeout is not a float or out of range"
)

// timeout checks argument i, the timeout of a blocking command.
func (c *call) timeout(i int) bool {
	ms, ok := c.seconds(i)
	if c.wait != nil {
		c.wait.Timeout = ms
	}
	return ok
}

// seconds parses argument i, a timeout in seconds, and rounds it up.
func (c *call) seconds(i int) (ms int64, ok bool) {
	if n, whole := resp.ParseInt(c.args[i]); whole && n >= 0 && n <= math.MaxInt32 {
		return n * 1000, true
	}
	var f *big.Float
	if !c.checking() {
		f, ok = c.float(c.args[i], errTimeoutNotFloat)
	} else if f, ok = parseFloat(c.args[i]); !ok {
		c.fail(errTimeoutNotFloat)
	}
	if !ok {
		return 0, false
	}
	ms, accuracy := f.Mul(f, big.NewFloat(1000)).Int64()
	if ms < 0 || ms == math.MaxInt64 { // Redis has one error for both
		c.fail(errTimeoutNegative)
		return 0, false
	}
	if accuracy == big.Below {
		ms++
	}
	return ms, true
}

// side parses argument i, which names an end of a collection.
func (c *call) side(i int, first, last string) (atLast, ok bool) {
	atLast = is(c.args[i], last)
	if ok = atLast || is(c.args[i], first); !ok {
		c.fail(errSyntax)
	}
	return atLast, ok
}

// multiPop parses the arguments "[timeout] numkeys key ... first|last [COUNT n]" of LMPOP,
// ZMPOP and their blocking forms.
func (c *call) multiPop(first, last string) (keys [][]byte, atLast bool, count int64, ok bool) {
	from := c.spec.FirstKey
	n, ok := c.atLeast(from-1, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return nil, false, 0, false
	}
	if n >= int64(len(c.args)-from) {
		c.fail(errSyntax)
		return nil, false, 0, false
	}
	end := from + int(n)
	atLast, ok = c.side(end, first, last)
	for i := end + 1; i < len(c.args) && ok; i += 2 {
		if count != 0 || !is(c.args[i], "COUNT") || i+1 == len(c.args) {
			c.fail(errSyntax)
			return nil, false, 0, false
		}
		count, ok = c.atLeast(i+1, 1, "ERR count should be greater than 0")
	}
	if ok && c.spec.Flags&Blocking != 0 {
		ok = c.timeout(1)
	}
	if c.wait != nil {
		c.wait.demand, c.wait.atLast = max(count, 1), atLast
	}
	return c.args[from:end], atLast, max(count, 1), ok
}

// firstFilled returns the value of the first existing key. Without one it replies null.
func (c *call) firstFilled(keys [][]byte, kind Type) (collection, bool) {
	for _, key := range keys {
		if v := c.collection(key, kind); v.existed {
			return v, true
		}
		c.wrongType = c.wrongType && !c.waiting
	}
	c.null()
	return collection{}, false
}
