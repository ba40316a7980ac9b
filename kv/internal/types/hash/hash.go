package hash

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

var hashCommands = command.Group("hash", []command.Entry{
	{Name: "hdel", Arity: -3, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW delete"), Run: hdel, Idle: command.InAnyForm,
		Syntax: "@key field...", Since: "2.0.0", Complexity: "O(log(N)) for each field.", Summary: "Remove fields of a hash"},
	{Name: "hexists", Arity: 3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: hexists,
		Syntax: "@key field", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Report whether a hash has a field"},
	{Name: "hget", Arity: 3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: hget, Reply: command.OneValue,
		Syntax: "@key field", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Return the value of a field"},
	{Name: "hgetall", Arity: 2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: wholeHash(true, true), Reply: command.ManyValues,
		Syntax: "@key", Tips: "nondeterministic_output_order", Since: "2.0.0", Complexity: "O(N)", Summary: "Return all fields with their values"},
	{Name: "hincrby", Arity: 4, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"), Run: hincrBy,
		Syntax: "@key field #increment", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Add an integer to a field"},
	{Name: "hincrbyfloat", Arity: 4, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"), Run: hincrByFloat,
		Syntax: "@key field %increment", Since: "2.6.0", Complexity: "O(log(N))", Summary: "Add a fraction to a field"},
	{Name: "hkeys", Arity: 2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: wholeHash(true, false), Reply: command.ManyValues,
		Syntax: "@key", Tips: "nondeterministic_output_order", Since: "2.0.0", Complexity: "O(N)", Summary: "Return all fields"},
	{Name: "hlen", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: hlen,
		Syntax: "@key", Since: "2.0.0", Complexity: "O(1)", Summary: "Count the fields"},
	{Name: "hmget", Arity: -3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: hget, Reply: command.ValuePerKey,
		Syntax: "@key field...", Since: "2.0.0", Complexity: "O(log(N)) for each field.", Summary: "Return the values of several fields"},
	{Name: "hmset", Arity: -4, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW update"), Run: hset,
		Syntax: "@key (field value)...", Since: "2.0.0", Complexity: "O(log(N)) for each field.", Summary: "Set fields, and answer OK"},
	{Name: "hrandfield", Arity: -2, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: hrandField, Reply: command.ManyValues, Shape: command.FlatPairs,
		Syntax: "@key [#count [WITHVALUES]]", Tips: "nondeterministic_output",
		Since: "6.2.0", Complexity: "O(log(N)) for each field.", Summary: "Return random fields"},
	{Name: "hscan", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: value.ScanDictionary(keyspace.TypeHash, compact), Reply: command.ManyValues,
		Syntax: "@key #cursor [MATCH:/pattern] [COUNT:#count] [NOVALUES]", Tips: "nondeterministic_output",
		Since: "2.8.0", Complexity: "O(log(N)+M) for M visited fields.", Summary: "Return the next fields after a cursor"},
	{Name: "hset", Arity: -4, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW update"), Run: hset,
		Syntax: "@key (field value)...", Since: "2.0.0", Complexity: "O(log(N)) for each field.", Summary: "Set fields, and count the new ones"},
	{Name: "hsetnx", Arity: 4, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW insert"), Run: hsetNX, Idle: command.InAnyForm,
		Syntax: "@key field value", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Set an absent field"},
	{Name: "hstrlen", Arity: 3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: hstrlen,
		Syntax: "@key field", Since: "3.2.0", Complexity: "O(log(N))", Summary: "Return the length of a field's value"},
	{Name: "hvals", Arity: 2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: wholeHash(false, true), Reply: command.ManyValues,
		Syntax: "@key", Tips: "nondeterministic_output_order", Since: "2.0.0", Complexity: "O(N)", Summary: "Return all values"},
})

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
	h := draft.OpenHash(c, c.Args[1])
	h.InPlace()
	added := false
	if !h.Has(c.Args[2]) {
		added = h.Put(c.Args[2], c.Args[3], 0)
	}
	c.Yes(added)
	h.Save("hset")
}

// hdel implements HDEL key field ...
func hdel(c *command.Call) {
	h := draft.OpenHash(c, c.Args[1])
	h.InPlace()
	removed := h.RemoveAll(c.Args[2:])
	h.Save("hdel")
	c.Number(removed)
}

// hexists implements HEXISTS key field.
func hexists(c *command.Call) {
	h := draft.OpenHash(c, c.Args[1])
	c.Yes(h.Has(c.Args[2]))
}

// hlen implements HLEN key.
func hlen(c *command.Call) {
	h := draft.OpenHash(c, c.Args[1])
	c.Number(h.Len())
}

// hget implements HGET key field and HMGET key field ...
func hget(c *command.Call) {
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
	h := draft.OpenHash(c, c.Args[1])
	value, _ := h.Get(c.Args[2])
	c.Number(len(value))
}

// wholeHash returns HGETALL, HKEYS or HVALS key.
func wholeHash(fields, values bool) func(*command.Call) {
	return func(c *command.Call) {
		stored := draft.OpenHash(c, c.Args[1])
		h := stored.Live()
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

// hrandField implements HRANDFIELD key [count [WITHVALUES]].
func hrandField(c *command.Call) {
	count, withValues, ok := value.SampleOptions(c, "WITHVALUES")
	if !ok || c.Checking() {
		return
	}
	h := draft.OpenHash(c, c.Args[1])
	var live draft.Dictionary
	if count == 1 || count == -1 {
		live = h.LiveForOneDraw()
	} else {
		live = h.Live()
	}
	value.ReplySample(&live, count, withValues)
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
	n, ok := value.ParseLongFloat(c, c.Args[3], command.ErrNotFloat)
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
		old, ok = value.ParseLongFloat(c, text, "ERR hash value is not a float")
		if !ok {
			return
		}
		n, ok = value.AddFloats(old, n)
		if !ok || n.IsInf() {
			c.Fail(command.ErrNotFinite)
			return
		}
	}
	sum := value.AppendFloat(nil, n)
	h.InPlace()
	h.Put(c.Args[2], sum, draft.KeepDate)
	h.Save("hincrbyfloat")
	c.Bytes(sum)
}
