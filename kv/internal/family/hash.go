package family

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

var hashCommands = []*command.Spec{
	command.New("hdel", -3, Write|Fast, 1, 1, 1, "RW delete", short, "hash", "2.0.0", "O(log(N)) for each field.", "Remove fields of a hash", nil, hdel),
	command.New("hexists", 3, ReadOnly|Fast, 1, 1, 1, "RO", short, "hash", "2.0.0", "O(log(N))", "Report whether a hash has a field", nil, hexists),
	command.New("hget", 3, ReadOnly|Fast, 1, 1, 1, "RO access", oneValue, "hash", "2.0.0", "O(log(N))", "Return the value of a field", nil, hget),
	command.New("hgetall", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all fields with their values", nil, wholeHash(true, true)),
	command.New("hincrby", 4, Write|DenyOOM|Fast, 1, 1, 1, "RW access update", short, "hash", "2.0.0", "O(log(N))", "Add an integer to a field", nil, hincrBy),
	command.New("hincrbyfloat", 4, Write|DenyOOM|Fast, 1, 1, 1, "RW access update", short, "hash", "2.6.0", "O(log(N))", "Add a fraction to a field", nil, hincrByFloat),
	command.New("hkeys", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all fields", nil, wholeHash(true, false)),
	command.New("hlen", 2, ReadOnly|Fast, 1, 1, 1, "RO", short, "hash", "2.0.0", "O(1)", "Count the fields", nil, hlen),
	command.New("hmget", -3, ReadOnly|Fast, 1, 1, 1, "RO access", valuePerKey, "hash", "2.0.0", "O(log(N)) for each field.", "Return the values of several fields", nil, hget),
	command.New("hmset", -4, Write|DenyOOM|Fast, 1, 1, 1, "RW update", short, "hash", "2.0.0", "O(log(N)) for each field.", "Set fields, and answer OK", nil, hset),
	command.New("hrandfield", -2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "6.2.0", "O(log(N)) for each field.", "Return random fields", nil, randomNames(keyspace.TypeHash), flatPairs),
	command.New("hscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.8.0", "O(log(N)+M) for M visited fields.", "Return the next fields after a cursor", nil, scanDictionary(keyspace.TypeHash)),
	command.New("hset", -4, Write|DenyOOM|Fast, 1, 1, 1, "RW update", short, "hash", "2.0.0", "O(log(N)) for each field.", "Set fields, and count the new ones", nil, hset),
	command.New("hsetnx", 4, Write|DenyOOM|Fast, 1, 1, 1, "RW insert", short, "hash", "2.0.0", "O(log(N))", "Set an absent field", nil, hsetNX),
	command.New("hstrlen", 3, ReadOnly|Fast, 1, 1, 1, "RO", short, "hash", "3.2.0", "O(log(N))", "Return the length of a field's value", nil, hstrlen),
	command.New("hvals", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "hash", "2.0.0", "O(N)", "Return all values", nil, wholeHash(false, true)),
}

// hset implements HSET and HMSET key field value ...
func hset(c *command.Call) {
	if len(c.Args)%2 != 0 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	if c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	h.InPlace()
	added := h.PutAll(c.Args[2:], 0)
	h.Save("hset")
	if c.Spec.Name == "hmset" {
		c.OK()
	} else {
		c.Number(added)
	}
}

// hsetNX implements HSETNX key field value.
func hsetNX(c *command.Call) {
	if !c.Checking() {
		h := draft.OpenHash(c, c.Args[1])
		h.InPlace()
		c.Yes(!h.Has(c.Args[2]) && h.Put(c.Args[2], c.Args[3], 0))
		h.Save("hset")
	}
}

// hdel implements HDEL key field ...
func hdel(c *command.Call) {
	if !c.Checking() {
		h := draft.OpenHash(c, c.Args[1])
		h.InPlace()
		removed := h.RemoveAll(c.Args[2:])
		h.Save("hdel")
		c.Number(removed)
	}
}

// hexists implements HEXISTS key field.
func hexists(c *command.Call) {
	if !c.Checking() {
		h := draft.OpenHash(c, c.Args[1])
		c.Yes(h.Has(c.Args[2]))
	}
}

// hlen implements HLEN key.
func hlen(c *command.Call) {
	if !c.Checking() {
		h := draft.OpenHash(c, c.Args[1])
		c.Number(h.Len())
	}
}

// hget implements HGET key field and HMGET key field ...
func hget(c *command.Call) {
	if c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	if c.Spec.Name == "hmget" {
		c.Array(len(c.Args) - 2)
	}
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		if value, found := h.Get(c.Args[i]); found {
			c.Bytes(value)
		} else {
			c.Null()
		}
	}
}

// hstrlen implements HSTRLEN key field.
func hstrlen(c *command.Call) {
	if !c.Checking() {
		h := draft.OpenHash(c, c.Args[1])
		value, _ := h.Get(c.Args[2])
		c.Number(len(value))
	}
}

// wholeHash returns HGETALL, HKEYS or HVALS key.
func wholeHash(fields, values bool) func(*command.Call) {
	return func(c *command.Call) {
		if c.Checking() {
			return
		}
		h := openNames(c, keyspace.TypeHash)
		if fields && values {
			c.Out = resp.AppendMap(c.Out, h.Len())
		} else {
			c.Array(h.Len())
		}
		for field, value := range h.All() {
			if fields {
				c.Bytes(field)
			}
			if values {
				c.Bytes(value)
			}
		}
	}
}

// hincrBy implements HINCRBY key field increment.
func hincrBy(c *command.Call) {
	n, ok := c.Integer(3)
	if !ok || c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	text, found := h.Get(c.Args[2])
	switch old, ok := resp.ParseInt(text); {
	case found && !ok:
		c.Fail("ERR hash value is not an integer")
	case n > 0 && old > math.MaxInt64-n || n < 0 && old < math.MinInt64-n:
		c.Fail(command.ErrOverflow)
	default:
		h.InPlace()
		h.Put(c.Args[2], strconv.AppendInt(nil, old+n, 10), draft.KeepDate)
		h.Save("hincrby")
		c.Out = resp.AppendInt(c.Out, old+n)
	}
}

// hincrByFloat implements HINCRBYFLOAT key field increment.
func hincrByFloat(c *command.Call) {
	n, ok := parseLongFloat(c, c.Args[3], command.ErrNotFloat)
	if ok && n.IsInf() {
		c.Fail("ERR value is NaN or Infinity")
		return
	}
	if !ok || c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	if text, found := h.Get(c.Args[2]); found {
		var old *big.Float
		if old, ok = parseLongFloat(c, text, "ERR hash value is not a float"); !ok {
			return
		}
		if n, ok = addFloats(old, n); !ok || n.IsInf() {
			c.Fail(command.ErrNotFinite)
			return
		}
	}
	sum := AppendFloat(nil, n)
	h.InPlace()
	h.Put(c.Args[2], sum, draft.KeepDate)
	h.Save("hincrbyfloat")
	c.Bytes(sum)
}
