package str

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
)

// incr implements INCR key.
func incr(c *command.Call) { addInteger(c, 1) }

// decr implements DECR key.
func decr(c *command.Call) { addInteger(c, -1) }

// incrBy implements INCRBY key increment.
func incrBy(c *command.Call) {
	if n, ok := c.Integer(2); ok && !c.Checking() {
		addInteger(c, n)
	}
}

// decrBy implements DECRBY key decrement.
func decrBy(c *command.Call) {
	n, ok := c.Integer(2)
	if ok && n == math.MinInt64 {
		c.Fail(command.ErrDecrOverflow)
		return
	}
	if ok && !c.Checking() {
		addInteger(c, -n)
	}
}

// addInteger adds n to the number in the first key and replies with the sum.
func addInteger(c *command.Call, n int64) {
	key := c.Args[1]
	old := int64(0)
	it, found := c.GetString(key)
	if found {
		var ok bool
		old, ok = resp.ParseInt(it.Flat())
		if !ok {
			c.Fail(command.ErrNotInteger)
			return
		}
	}
	if n > 0 && old > math.MaxInt64-n || n < 0 && old < math.MinInt64-n {
		c.Fail(command.ErrOverflow)
		return
	}
	var digits [20]byte
	c.Store(key, strconv.AppendInt(digits[:0], old+n, 10), it.Expiry())
	c.Notify(command.StringEvents, "incrby", key)
	c.Out = resp.AppendInt(c.Out, old+n)
}

// incrByFloat implements INCRBYFLOAT key increment.
func incrByFloat(c *command.Call) {
	n, ok := value.ParseLongFloat(c, c.Args[2], command.ErrNotFloat)
	if !ok || c.Checking() {
		return
	}
	key := c.Args[1]
	it, found := c.GetString(key)
	if found {
		var old *big.Float
		old, ok = value.ParseLongFloat(c, it.Flat(), command.ErrNotFloat)
		if !ok {
			return
		}
		n, ok = value.AddFloats(old, n)
	}
	if !ok || n.IsInf() {
		c.Fail(command.ErrNotFinite)
		return
	}
	sum := value.AppendFloat(nil, n)
	if !c.Fits(len(sum)) {
		return
	}
	c.Store(key, sum, it.Expiry())
	c.Notify(command.StringEvents, "incrbyfloat", key)
	c.Out = resp.AppendBulk(c.Out, sum)
}
