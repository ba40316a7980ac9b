package str

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

const comparisonSyntax = "IFEQ:comparison-value|IFNE:comparison-value|IFDEQ:digest|IFDNE:digest"

var stringCommands = command.Group("string", []command.Entry{
	{Name: "append", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW insert"),
		Run: appendValue, Echo: command.AsGiven,
		Syntax: "@key value",
		Since:  "2.0.0", Complexity: "O(1) amortized. O(N) when the value of length N has to be copied.", Summary: "Append a value to a key"},
	{Name: "decr", Arity: 2, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW access update"), Run: decr,
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Decrement the integer value of a key by one"},
	{Name: "decrby", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"), Run: decrBy,
		Syntax: "@key #decrement", Since: "1.0.0", Complexity: "O(1)", Summary: "Decrement the integer value of a key by the given number"},
	{Name: "delex", Arity: -2, Flags: command.Write | command.Fast | command.Pops, Keys: command.OneKey("RW access delete"),
		Run: delEx, Level: release.ValueConditions,
		Syntax: "@key [" + comparisonSyntax + "]",
		Since:  "8.4.0", Complexity: "O(N) for a value of length N.", Summary: "Delete a key if its value or digest meets a condition"},
	{Name: "delifeq", Arity: 3, Flags: command.Write | command.Fast | command.Pops | command.ArityOnly, Keys: command.OneKey("RW access delete"), Run: delIfEqual, Idle: command.InAnyForm,
		Syntax: "@key value", Since: "9.0.0", Complexity: "O(1)", Summary: "Delete a key if it has the given value"},
	{Name: "digest", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: digest, Level: release.ValueConditions,
		Syntax: "@key", Since: "8.4.0", Complexity: "O(N) for a value of length N.", Summary: "Return the XXH3 hash of a value"},
	{Name: "get", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: get, Reply: command.OneValue,
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Get the value of a key"},
	{Name: "getdel", Arity: 2, Flags: command.Write | command.Fast | command.Pops | command.ReturnsOld | command.ArityOnly, Keys: command.OneKey("RW access delete"),
		Run: getDel, Reply: command.OneValue, Idle: command.InAnyForm,
		Syntax: "@key", Since: "6.2.0", Complexity: "O(1)", Summary: "Get the value of a key and delete the key"},
	{Name: "getex", Arity: -2, Flags: command.Write | command.Fast | command.ReturnsOld, Keys: command.OneKey("RW access update"),
		Run: getEX, Reply: command.OneValue, Echo: command.AsExpiry, Idle: command.InAnyForm,
		Syntax: "@key [" + command.ExpirySyntax + "|PERSIST]",
		Since:  "6.2.0", Complexity: "O(1)", Summary: "Get the value of a key and optionally set its expiration"},
	{Name: "getrange", Arity: 4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: getRange, Reply: command.OneValue,
		Syntax: "@key #start #end",
		Since:  "2.4.0", Complexity: "O(N) where N is the length of the returned string.", Summary: "Get a substring of the string stored at a key"},
	{Name: "getset", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast | command.ReturnsOld, Keys: command.OneKey("RW access update"),
		Run: getSet, Reply: command.OneValue,
		Syntax: "@key value", Since: "1.0.0", Complexity: "O(1)", Summary: "Set the string value of a key and return its old value"},
	{Name: "incr", Arity: 2, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW access update"), Run: incr,
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Increment the integer value of a key by one"},
	{Name: "incrby", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"), Run: incrBy,
		Syntax: "@key #increment", Since: "1.0.0", Complexity: "O(1)", Summary: "Increment the integer value of a key by the given amount"},
	{Name: "incrbyfloat", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"), Run: incrByFloat,
		Syntax: "@key %increment", Since: "2.6.0", Complexity: "O(1)", Summary: "Increment the float value of a key by the given amount"},
	{Name: "increx", Arity: -2, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"),
		Run: incrEx, Level: release.BoundedIncrements,
		Syntax: "@key [NX|XX] [BYFLOAT:%float|BYINT:#integer] [SATURATE] [LBOUND:low] [UBOUND:high] [" + command.ExpirySyntax + "|PERSIST] [ENX]",
		Since:  "8.8.0", Complexity: "O(1)", Summary: "Add a number within bounds, and set the expiry"},
	{Name: "lcs", Arity: -3, Flags: command.ReadOnly, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RO access"}, Run: lcs, Reply: command.OneValue,
		Syntax: "@key1 @key2 [LEN|IDX] [MINMATCHLEN:#min-match-len] [WITHMATCHLEN]",
		Since:  "7.0.0", Complexity: "O(N*M) where N and M are the lengths of the values.", Summary: "Find longest common substring"},
	{Name: "mget", Arity: -2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run: mget, Reply: command.ValuePerKey,
		Syntax: "@key...", Tips: "request_policy:multi_shard",
		Since: "1.0.0", Complexity: "O(N) where N is the number of keys to retrieve.", Summary: "Get the values of all the given keys"},
	{Name: "mset", Arity: -3, Flags: command.Write | command.DenyOOM | command.DropsValues, Keys: command.Keys{First: 1, Last: -1, Step: 2, Use: "OW update"}, Run: mset,
		Syntax: "(@key value)...", Tips: "request_policy:multi_shard response_policy:all_succeeded",
		Since: "1.0.1", Complexity: "O(N) where N is the number of keys to set.", Summary: "Set multiple keys to multiple values"},
	{Name: "msetex", Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys | command.DropsValues, Keys: command.Keys{First: 2, Step: 2, Use: "OW update"},
		Run: msetEX, Layout: command.Counted,
		Syntax: "#numkeys (@key value)... [NX|XX] [" + command.ExpirySyntax + "|KEEPTTL]", Tips: "request_policy:multi_shard response_policy:all_succeeded",
		Since: "8.4.0", Complexity: "O(N) where N is the number of keys to set.", Summary: "Set several keys with one expiry"},
	{Name: "msetnx", Arity: -3, Flags: command.Write | command.DenyOOM | command.DropsValues, Keys: command.Keys{First: 1, Last: -1, Step: 2, Use: "OW insert"}, Run: msetNX,
		Syntax: "(@key value)...",
		Since:  "1.0.1", Complexity: "O(N) where N is the number of keys to set.", Summary: "Set multiple keys to multiple values, only if none of the keys exist"},
	{Name: "psetex", Arity: 4, Flags: command.Write | command.DenyOOM | command.DropsValues, Keys: command.OneKey("OW update"), Run: pSetEX,
		Syntax: "@key #milliseconds value", Since: "2.6.0", Complexity: "O(1)", Summary: "Set the value and expiration in milliseconds of a key"},
	{Name: "set", Arity: -3, Flags: command.Write | command.DenyOOM | command.ReturnsOld | command.DropsValues, Keys: command.OneKey("OW update"),
		Run: set, Reply: command.ValueIfGet, Idle: setsIfAbsent,
		Syntax: "@key value [NX|XX|" + comparisonSyntax + "] [GET] [" + command.ExpirySyntax + "|KEEPTTL]",
		Since:  "1.0.0", Complexity: "O(1)", Summary: "Set the string value of a key"},
	{Name: "setex", Arity: 4, Flags: command.Write | command.DenyOOM | command.DropsValues, Keys: command.OneKey("OW update"), Run: setEX,
		Syntax: "@key #seconds value", Since: "2.0.0", Complexity: "O(1)", Summary: "Set the value and expiration of a key"},
	{Name: "setnx", Arity: 3, Flags: command.Write | command.DenyOOM | command.Fast | command.DropsValues, Keys: command.OneKey("OW insert"), Run: setNX, Idle: command.InAnyForm,
		Syntax: "@key value", Since: "1.0.0", Complexity: "O(1)", Summary: "Set the value of a key, only if the key does not exist"},
	{Name: "setrange", Arity: 4, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("RW update"), Run: setRange, Echo: command.AsGiven,
		Syntax: "@key #offset value",
		Since:  "2.2.0", Complexity: "O(M) where M is the length of the new value.", Summary: "Overwrite part of a string at key starting at the specified offset"},
	{Name: "strlen", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: strlen,
		Syntax: "@key", Since: "2.2.0", Complexity: "O(1)", Summary: "Get the length of the value stored in a key"},
	{Name: "substr", Arity: 4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: getRange, Reply: command.OneValue,
		Syntax: "@key #start #end",
		Since:  "1.0.0", Complexity: "O(N) where N is the length of the returned string.", Summary: "Get a substring of the string stored at a key"},
})

// get implements GET key.
func get(c *command.Call) {
	it, ok := c.GetString(c.Args[1])
	c.Bulk(it, ok)
}

// strlen implements STRLEN key.
func strlen(c *command.Call) {
	it, _ := c.GetString(c.Args[1])
	c.Out = resp.AppendInt(c.Out, int64(it.ValueLen()))
}

// mget implements MGET key ... A value of another type counts as absent.
func mget(c *command.Call) {
	c.Out = resp.AppendArray(c.Out, len(c.Args)-1)
	for i, key := range c.Args[1:] {
		c.Ahead(1+i, 1)
		it, ok := c.Get(key)
		c.Bulk(it, ok && it.Kind() == keyspace.TypeString)
		c.Unload(it)
	}
}

// appendValue implements APPEND key value.
func appendValue(c *command.Call) {
	key, more := c.Args[1], c.Args[2]
	it, ok := c.GetString(key)
	n := it.ValueLen() + len(more)
	if !c.Fits(n) {
		return
	}
	switch {
	case !ok:
		c.Store(key, more, 0)
	case n > keyspace.MaxFlat, n > command.SmallString && c.Budget.HasEdited():
		c.Overwrite(key, it, n-len(more), more)
	case c.Spend(appendWork(c, key, n, len(more))):
		c.Put(keyspace.Item{Piece: it.Piece.Append(more)})
		c.Budget.Appended = it.Key()
		if n > command.SmallString && c.Has(release.CheapLoops) {
			c.Budget.NoteEdit()
		}
	}
	c.Notify(command.StringEvents, "append", key)
	c.Out = resp.AppendInt(c.Out, int64(n))
}

// appendWork returns the work to append more bytes to a flat value, which then has n
// bytes. The spare capacity of the value differs between members, so the value counts
// as copied.
func appendWork(c *command.Call, key []byte, n, more int) int {
	if !c.Has(release.CheapLoops) {
		return formerAppendWork(c, key, n, more)
	}
	return c.Prices().Again + len(key) + c.Prices().Bytes(n)
}

// getRange implements GETRANGE key start end, and SUBSTR, its older name. It
// returns the bytes from start up to and including end. Negative positions
// count from the end.
func getRange(c *command.Call) {
	start, ok := c.Integer(2)
	if !ok {
		return
	}
	end, ok := c.Integer(3)
	if !ok || c.Checking() {
		return
	}
	it, _ := c.GetString(c.Args[1])
	from, to := stringRange(start, end, int64(it.ValueLen()))
	if start < 0 && start > end {
		to = from
	}
	c.Substring(it, int(from), int(to))
}

// stringRange is [value.IndexRange] for n bytes or bits. Here an end before the first position
// counts as that position.
func stringRange(start, end, n int64) (from, to int64) {
	if start < 0 {
		start = max(start+n, 0)
	}
	if end < 0 {
		end = max(end+n, 0)
	}
	end = min(end, n-1)
	if start > end {
		return 0, 0
	}
	return start, end + 1
}

// setRange implements SETRANGE key offset value. Zero bytes fill a gap between
// the end of the old value and the offset.
func setRange(c *command.Call) {
	offset, ok := c.Integer(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.Fail(command.ErrOffset)
		return
	}
	if c.Checking() {
		return
	}
	key, more := c.Args[1], c.Args[3]
	old, _ := c.GetString(key)
	n := int64(old.ValueLen())
	if len(more) > 0 {
		if offset > int64(c.MaxValue-len(more)) {
			c.Fail(command.ErrValueTooLarge)
			return
		}
		n = max(n, offset+int64(len(more)))
		c.Overwrite(key, old, int(offset), more)
		c.Notify(command.StringEvents, "setrange", key)
	}
	c.Out = resp.AppendInt(c.Out, n)
}

// setsIfAbsent reports whether a SET has the option NX, and otherwise at most a deadline.
func setsIfAbsent(args [][]byte) (nx bool) {
	for i := 3; i < len(args); i++ {
		switch option := args[i]; {
		case command.Is(option, "NX"):
			nx = true
		case timeUnit(option) != "":
			i++
		default:
			return false
		}
	}
	return nx
}
