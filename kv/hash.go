package kv

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/resp"
)

var hashCommands = []*Spec{
	{"hdel", -3, Write | Fast, 1, 1, 1, "RW delete", short, "hash", "2.0.0", "O(log(N)) for each field.", "Remove fields of a hash", nil, removeNames(TypeHash, "hdel")},
	{"hexists", 3, ReadOnly | Fast, 1, 1, 1, "RO", short, "hash", "2.0.0", "O(log(N))", "Report whether a hash has a field", nil, hasName(TypeHash)},
	{"hget", 3, ReadOnly | Fast, 1, 1, 1, "RO access", oneValue, "hash", "2.0.0", "O(log(N))", "Return the value of a field", nil, hget},
	{"hgetall", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all fields with their values", nil, wholeHash(true, true)},
	{"hincrby", 4, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "hash", "2.0.0", "O(log(N))", "Add an integer to a field", nil, hincrBy},
	{"hincrbyfloat", 4, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "hash", "2.6.0", "O(log(N))", "Add a fraction to a field", nil, hincrByFloat},
	{"hkeys", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all fields", nil, wholeHash(true, false)},
	{"hlen", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "hash", "2.0.0", "O(1)", "Count the fields", nil, lengthOf(TypeHash)},
	{"hmget", -3, ReadOnly | Fast, 1, 1, 1, "RO access", valuePerKey, "hash", "2.0.0", "O(log(N)) for each field.", "Return the values of several fields", nil, hget},
	{"hmset", -4, Write | DenyOOM | Fast, 1, 1, 1, "RW update", short, "hash", "2.0.0", "O(log(N)) for each field.", "Set fields, and answer OK", nil, hset},
	{"hrandfield", -2, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyValues, "hash", "6.2.0", "O(log(N)) for each field.", "Return random fields", nil, randomNames(TypeHash)},
	{"hscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.8.0", "O(log(N)+M) for M visited fields.", "Return the next fields after a cursor", nil, scanDictionary(TypeHash)},
	{"hset", -4, Write | DenyOOM | Fast, 1, 1, 1, "RW update", short, "hash", "2.0.0", "O(log(N)) for each field.", "Set fields, and count the new ones", nil, hset},
	{"hsetnx", 4, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "hash", "2.0.0", "O(log(N))", "Set an absent field", nil, hsetNX},
	{"hstrlen", 3, ReadOnly | Fast, 1, 1, 1, "RO", short, "hash", "3.2.0", "O(log(N))", "Return the length of a field's value", nil, hstrlen},
	{"hvals", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all values", nil, wholeHash(false, true)},
}

// hset implements HSET and HMSET key field value ...
func hset(c *call) {
	if len(c.args)%2 != 0 {
		c.fail(wrongArguments(c.spec.Name))
		return
	}
	if c.checking() {
		return
	}
	h := c.dictionary(c.args[1], TypeHash)
	added := h.putAll(c.args[2:])
	if h.save("hset"); c.spec.Name == "hmset" {
		c.ok()
	} else {
		c.number(added)
	}
}

// hsetNX implements HSETNX key field value.
func hsetNX(c *call) {
	if !c.checking() {
		h := c.dictionary(c.args[1], TypeHash)
		c.yes(!h.has(c.args[2]) && h.put(c.args[2], c.args[3]))
		h.save("hset")
	}
}

// hget implements HGET key field and HMGET key field ...
func hget(c *call) {
	if c.checking() {
		return
	}
	h := c.dictionary(c.args[1], TypeHash)
	if c.spec.Name == "hmget" {
		c.array(len(c.args) - 2)
	}
	for i := 2; i < len(c.args) && c.going(); i++ {
		if value, found := h.get(c.args[i]); found {
			c.bytes(value)
		} else {
			c.null()
		}
	}
}

// hstrlen implements HSTRLEN key field.
func hstrlen(c *call) {
	if !c.checking() {
		h := c.dictionary(c.args[1], TypeHash)
		value, _ := h.get(c.args[2])
		c.number(len(value))
	}
}

// wholeHash returns HGETALL, HKEYS or HVALS key.
func wholeHash(fields, values bool) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		h := c.dictionary(c.args[1], TypeHash)
		if fields && values {
			c.out = resp.AppendMap(c.out, h.len())
		} else {
			c.array(h.len())
		}
		for field, value := range h.all() {
			if fields {
				c.bytes(field)
			}
			if values {
				c.bytes(value)
			}
		}
	}
}

// hincrBy implements HINCRBY key field increment.
func hincrBy(c *call) {
	n, ok := c.integer(3)
	if !ok || c.checking() {
		return
	}
	h := c.dictionary(c.args[1], TypeHash)
	text, found := h.get(c.args[2])
	switch old, ok := resp.ParseInt(text); {
	case found && !ok:
		c.fail("ERR hash value is not an integer")
	case n > 0 && old > math.MaxInt64-n || n < 0 && old < math.MinInt64-n:
		c.fail(errOverflow)
	default:
		h.put(c.args[2], strconv.AppendInt(nil, old+n, 10))
		h.save("hincrby")
		c.out = resp.AppendInt(c.out, old+n)
	}
}

// hincrByFloat implements HINCRBYFLOAT key field increment.
func hincrByFloat(c *call) {
	n, ok := c.float(c.args[3], errNotFloat)
	if ok && n.IsInf() {
		c.fail("ERR value is NaN or Infinity")
		return
	}
	if !ok || c.checking() {
		return
	}
	h := c.dictionary(c.args[1], TypeHash)
	if text, found := h.get(c.args[2]); found {
		var old *big.Float
		if old, ok = c.float(text, "ERR hash value is not a float"); !ok {
			return
		}
		if n, ok = addFloats(old, n); !ok || n.IsInf() {
			c.fail(errNotFinite)
			return
		}
	}
	sum := appendFloat(nil, n)
	h.put(c.args[2], sum)
	h.save("hincrbyfloat")
	c.bytes(sum)
}
