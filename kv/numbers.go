package kv

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/resp"
)

// incr implements INCR key.
func incr(c *call) {
	if !c.checking() {
		c.add(1)
	}
}

// decr implements DECR key.
func decr(c *call) {
	if !c.checking() {
		c.add(-1)
	}
}

// incrBy implements INCRBY key increment.
func incrBy(c *call) {
	if n, ok := c.integer(2); ok && !c.checking() {
		c.add(n)
	}
}

// decrBy implements DECRBY key decrement.
func decrBy(c *call) {
	n, ok := c.integer(2)
	if ok && n == math.MinInt64 {
		c.fail(errDecrOverflow)
		return
	}
	if ok && !c.checking() {
		c.add(-n)
	}
}

// add adds n to the number in the first key and replies with the sum.
func (c *call) add(n int64) {
	key := c.args[1]
	old := int64(0)
	it, found := c.getString(key)
	if found {
		var ok bool
		if old, ok = resp.ParseInt(it.flat()); !ok {
			c.fail(errNotInteger)
			return
		}
	}
	if n > 0 && old > math.MaxInt64-n || n < 0 && old < math.MinInt64-n {
		c.fail(errOverflow)
		return
	}
	var digits [20]byte
	c.store(key, strconv.AppendInt(digits[:0], old+n, 10), it.expiry())
	c.notify(stringEvents, "incrby", key)
	c.out = resp.AppendInt(c.out, old+n)
}

// float parses a number and spends the work for it. It returns false if the call has
// failed or must stop.
func (c *call) float(text []byte, refusal string) (*big.Float, bool) {
	f, ok := parseFloat(text)
	work := 3 * workDigit * min(len(text), maxFloatText)
	if ok {
		work += floatWork(f)
	} else {
		work += workNoFloat
		c.fail(refusal)
	}
	return f, (c.checking() || c.spend(work)) && ok
}

// incrByFloat implements INCRBYFLOAT key increment.
func incrByFloat(c *call) {
	n, ok := c.float(c.args[2], errNotFloat)
	if !ok || c.checking() {
		return
	}
	key := c.args[1]
	it, found := c.getString(key)
	if found {
		old, ok := c.float(it.flat(), errNotFloat)
		if !ok {
			return
		}
		if n, ok = addFloats(old, n); !ok {
			c.fail(errNotFinite)
			return
		}
	}
	if n.IsInf() {
		c.fail(errNotFinite)
		return
	}
	sum := appendFloat(nil, n)
	if !c.fits(len(sum)) {
		return
	}
	c.store(key, sum, it.expiry())
	c.notify(stringEvents, "incrbyfloat", key)
	c.out = resp.AppendBulk(c.out, sum)
}
