package list

import (
	"bytes"
	"math"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

var listCommands = command.Group("list", []command.Entry{
	{Name: "blmove", Arity: 6, Flags: command.Write | command.DenyOOM | command.FirstNoScript | command.Blocking | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: lmove, Reply: command.OneValue, Elements: keyspace.TypeList, Echo: withoutTimeout("LMOVE"), Idle: command.InAnyForm,
		Syntax: "@source @destination (LEFT|RIGHT) (LEFT|RIGHT) %timeout",
		Since:  "6.2.0", Complexity: "O(log(N))", Summary: "Wait for an element, and move it between lists"},
	{Name: "blmovem", Arity: -6, Flags: command.Write | command.DenyOOM | command.Blocking | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: lmoveMany, Reply: command.ManyValues, Shape: command.NullArrays, Elements: keyspace.TypeList, Echo: asPopAndPush, Idle: command.InAnyForm, Level: release.BulkMoves,
		Syntax: "@source @destination (LEFT|RIGHT) (LEFT|RIGHT) %timeout " + amountSyntax,
		Since:  "8.10.0", Complexity: "That of LMOVEM.", Summary: "Wait for elements, and move them between lists"},
	{Name: "blmpop", Arity: -5, Flags: command.Write | command.Blocking | command.MovableKeys | command.Pops | command.TakesSealed, Keys: command.Keys{First: 3, Step: 1, Use: "RW access delete"},
		Run: lmpop, Reply: command.ManyValues, Layout: command.Counted, Shape: command.NullArrays, Elements: keyspace.TypeList, Echo: asLMPop, Idle: command.InAnyForm,
		Syntax: "%timeout #numkeys @key... (LEFT|RIGHT) [COUNT:#count]",
		Since:  "7.0.0", Complexity: "That of LMPOP.", Summary: "Wait for elements in any of the lists, and take them"},
	{Name: "blpop", Arity: -3, Flags: command.Write | command.FirstNoScript | command.Blocking | command.Pops | command.TakesSealed, Keys: command.Keys{First: 1, Last: -2, Step: 1, Use: "RW access delete"},
		Run: popAnyList(atHead), Reply: command.OneValue, Shape: command.NullArrays, Elements: keyspace.TypeList, Echo: asPop("LPOP"), Idle: command.InAnyForm,
		Syntax: "@key... %timeout", Since: "2.0.0", Complexity: "O(K+log(N)) for K keys.", Summary: "Wait for any of the lists, and take its first element"},
	{Name: "brpop", Arity: -3, Flags: command.Write | command.FirstNoScript | command.Blocking | command.Pops | command.TakesSealed, Keys: command.Keys{First: 1, Last: -2, Step: 1, Use: "RW access delete"},
		Run: popAnyList(atTail), Reply: command.OneValue, Shape: command.NullArrays, Elements: keyspace.TypeList, Echo: asPop("RPOP"), Idle: command.InAnyForm,
		Syntax: "@key... %timeout", Since: "2.0.0", Complexity: "O(K+log(N)) for K keys.", Summary: "Wait for any of the lists, and take its last element"},
	{Name: "brpoplpush", Arity: 4, Flags: command.Write | command.DenyOOM | command.FirstNoScript | command.Blocking | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: rpopLPush, Reply: command.OneValue, Elements: keyspace.TypeList, Echo: withoutTimeout("RPOPLPUSH"), Idle: command.InAnyForm,
		Syntax: "@source @destination %timeout",
		Since:  "2.2.0", Complexity: "O(log(N))", Summary: "Wait for a list, and move its last element to the head of another"},
	{Name: "lindex", Arity: 3, Flags: command.ReadOnly | command.ArityOnly | command.TakesSealed, Keys: command.OneKey("RO access"), Run: lindex, Reply: command.OneValue,
		Syntax: "@key #index", Since: "1.0.0", Complexity: "O(log(N))", Summary: "Return the element at an index"},
	{Name: "linsert", Arity: 5, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("RW insert"), Run: linsert, Echo: command.AsGiven,
		Syntax: "@key (BEFORE|AFTER) pivot element", Since: "2.2.0", Complexity: "O(M) for M visited elements.", Summary: "Add an element next to another one"},
	{Name: "llen", Arity: 2, Flags: command.ReadOnly | command.Fast | command.TakesSealed, Keys: command.OneKey("RO"), Run: value.LengthOf(keyspace.TypeList),
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Count the elements"},
	{Name: "lmove", Arity: 5, Flags: command.Write | command.DenyOOM | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: lmove, Reply: command.OneValue, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@source @destination (LEFT|RIGHT) (LEFT|RIGHT)", Since: "6.2.0", Complexity: "O(log(N))", Summary: "Move an element between lists"},
	{Name: "lmovem", Arity: -5, Flags: command.Write | command.DenyOOM | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: lmoveMany, Reply: command.ManyValues, Shape: command.NullArrays, Echo: asPopAndPush, Idle: command.InAnyForm, Level: release.BulkMoves,
		Syntax: "@source @destination (LEFT|RIGHT) (LEFT|RIGHT) " + amountSyntax,
		Since:  "8.10.0", Complexity: "O(log(N)+M) for M moved elements.", Summary: "Move several elements between lists"},
	{Name: "lmpop", Arity: -4, Flags: command.Write | command.MovableKeys | command.Pops | command.TakesSealed, Keys: command.Keys{First: 2, Step: 1, Use: "RW access delete"},
		Run: lmpop, Reply: command.ManyValues, Layout: command.Counted, Shape: command.NullArrays, Echo: asLMPop, Idle: command.InAnyForm, Refund: refundLMPop,
		Syntax: "#numkeys @key... (LEFT|RIGHT) [COUNT:#count]",
		Since:  "7.0.0", Complexity: "O(K+log(N)+M) for K keys and M returned elements.", Summary: "Take elements from the first existing list"},
	{Name: "lpop", Arity: -2, Flags: command.Write | command.Fast | command.Pops | command.TakesSealed, Keys: command.OneKey("RW access delete"),
		Run: popList(atHead), Reply: command.ManyWithCount, Shape: command.NullArrayWithCount, Echo: command.AsGiven, Idle: command.InAnyForm, Refund: refundList(atHead),
		Syntax: "@key [#count]", Since: "1.0.0", Complexity: "O(log(N)+M) for M returned elements.", Summary: "Take elements from the head"},
	{Name: "lpos", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: lpos, Reply: command.ManyValues,
		Syntax: "@key element [RANK:#rank] [COUNT:#num-matches] [MAXLEN:#len]",
		Since:  "6.0.6", Complexity: "O(M) for M visited elements.", Summary: "Find the indexes of an element"},
	{Name: "lpush", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast | command.Feeds | command.ArityOnly | command.TakesSealed, Keys: command.OneKey("RW insert"),
		Run: pushList(atHead, true), Elements: keyspace.TypeList, Echo: command.AsGiven, Keeps: command.InAnyForm,
		Syntax: "@key element...", Since: "1.0.0", Complexity: "O(log(N)+M) for M new elements.", Summary: "Add elements at the head"},
	{Name: "lpushx", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly | command.TakesSealed, Keys: command.OneKey("RW insert"),
		Run: pushList(atHead, false), Echo: command.AsGiven, Keeps: command.InAnyForm,
		Syntax: "@key element...", Since: "2.2.0", Complexity: "That of LPUSH.", Summary: "Add elements at the head of an existing list"},
	{Name: "lrange", Arity: 4, Flags: command.ReadOnly | command.TakesSealed, Keys: command.OneKey("RO access"), Run: lrange, Reply: command.ManyValues,
		Syntax: "@key #start #stop", Since: "1.0.0", Complexity: "O(log(N)+M) for M returned elements.", Summary: "Return the elements between two indexes"},
	{Name: "lrem", Arity: 4, Flags: command.Write, Keys: command.OneKey("RW delete"), Run: lrem, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@key #count element", Since: "1.0.0", Complexity: "O(M) for M visited elements.", Summary: "Remove occurrences of an element"},
	{Name: "lset", Arity: 4, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.OneKey("RW update"), Run: lset, Echo: command.AsGiven,
		Syntax: "@key #index element", Since: "1.0.0", Complexity: "O(log(N))", Summary: "Replace the element at an index"},
	{Name: "ltrim", Arity: 4, Flags: command.Write | command.TakesSealed, Keys: command.OneKey("RW delete"), Run: ltrim, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@key #start #stop", Since: "1.0.0", Complexity: "O(log(N))", Summary: "Keep only the elements between two indexes"},
	{Name: "rpop", Arity: -2, Flags: command.Write | command.Fast | command.Pops | command.TakesSealed, Keys: command.OneKey("RW access delete"),
		Run: popList(atTail), Reply: command.ManyWithCount, Shape: command.NullArrayWithCount, Echo: command.AsGiven, Idle: command.InAnyForm, Refund: refundList(atTail),
		Syntax: "@key [#count]", Since: "1.0.0", Complexity: "That of LPOP.", Summary: "Take elements from the tail"},
	{Name: "rpoplpush", Arity: 3, Flags: command.Write | command.DenyOOM | command.Pops | command.Moves | command.TakesSealed, Keys: command.MoveKeys,
		Run: rpopLPush, Reply: command.OneValue, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@source @destination", Since: "1.2.0", Complexity: "O(log(N))", Summary: "Move the last element of a list to the head of another"},
	{Name: "rpush", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast | command.Feeds | command.ArityOnly | command.TakesSealed, Keys: command.OneKey("RW insert"),
		Run: pushList(atTail, true), Elements: keyspace.TypeList, Echo: command.AsGiven, Keeps: command.InAnyForm,
		Syntax: "@key element...", Since: "1.0.0", Complexity: "That of LPUSH.", Summary: "Add elements at the tail"},
	{Name: "rpushx", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly | command.TakesSealed, Keys: command.OneKey("RW insert"),
		Run: pushList(atTail, false), Echo: command.AsGiven, Keeps: command.InAnyForm,
		Syntax: "@key element...", Since: "2.2.0", Complexity: "That of LPUSH.", Summary: "Add elements at the tail of an existing list"},
})

// list has its elements as the keys of its entries, from head to tail. The values are empty. A sealed list also has rows, so Count
// is its length, and Len the number of its entries.
type list struct{ draft.Collection }

// The ends of a list.
const atHead, atTail = false, true

// manyElements is the number of elements from which a push or a removal works in bulk. It belongs
// to the log format.
const manyElements = 32

// open makes the zero l the draft of a key.
func (l *list) open(c *command.Call, key []byte) { l.Open(c, key, keyspace.TypeList) }

// push adds the elements one after another at an end.
func (l *list) push(tail bool, elements ...[]byte) (event string) {
	at := 0
	if tail {
		at = l.Len()
	}
	element := func(i int) []byte {
		if tail {
			return elements[i]
		}
		return elements[len(elements)-1-i]
	}
	count, size := l.Len(), l.Entries.Bytes()
	if len(elements) >= manyElements && draft.MayBatch(l.C) {
		out := l.Insert(at)
		for i := 0; i < len(elements) && l.C.Going(); i++ {
			out.Add(element(i), nil)
		}
		out.Finish()
	} else {
		entries := slices.Grow(make([]seq.Entry, 0, 1), len(elements))[:len(elements)] // one element needs no allocation
		for i := range entries {
			entries[i].Key = element(i)
		}
		l.Splice(at, at, entries...)
	}
	l.resized(tail, count, size)
	return pushEvent(tail)
}

func pushAt(tail bool) keyspace.Act {
	if tail {
		return keyspace.PushedRight
	}
	return keyspace.PushedLeft
}

// end returns the range of n plain elements at an end.
func (l *list) end(tail bool, n int) (from, to int) {
	if tail {
		return l.Len() - n, l.Len()
	}
	return 0, n
}

// cut removes n plain elements at an end.
func (l *list) cut(tail bool, n int) {
	count, size := l.Len(), l.Entries.Bytes()
	l.Splice(l.end(tail, n))
	l.resized(tail, count, size)
}

// pop moves n elements from an end to the reply, and returns the last of them.
func (l *list) pop(tail bool, n int) (element []byte, event string) {
	if going := l.openEnd(tail, n); !going {
		return nil, ""
	}
	from, to := l.end(tail, n)
	for _, e := range l.Walk(from, to, tail) {
		element = e.Key
		l.C.Bytes(element)
	}
	l.cut(tail, n)
	return element, popEvent(tail)
}

func popEvent(tail bool) string {
	if tail {
		return "rpop"
	}
	return "lpop"
}

func pushEvent(tail bool) string {
	if tail {
		return "rpush"
	}
	return "lpush"
}

// take pops up to count elements, and saves the list.
func (l *list) take(tail bool, count int64, asArray bool) {
	n := int(min(count, int64(l.Count())))
	if asArray {
		l.C.Array(n)
	}
	l.InPlace()
	_, event := l.pop(tail, n)
	l.Save(event)
}

// matches reports whether an entry holds an element.
func (l *list) matches(e seq.Entry, element []byte) bool {
	return len(e.Key) == len(element) && l.C.Spend(len(element)/8) && bytes.Equal(e.Key, element)
}

// index converts an index that may count from the tail.
func (l *list) index(i int64) (index int, exists bool) {
	if i < 0 {
		i += int64(l.Count())
	}
	return int(i), i >= 0 && i < int64(l.Count())
}

// pushList returns a command such as LPUSH key element ...
func pushList(tail, create bool) func(*command.Call) {
	return func(c *command.Call) {
		var l list
		l.open(c, c.Args[1])
		if create || l.Existed {
			l.InPlace()
			c.Note(l.Key, pushAt(tail))
			l.saveGrown(l.push(tail, c.Args[2:]...))
		}
		c.Number(l.Count())
	}
}

// popList returns LPOP or RPOP key [count].
func popList(tail bool) func(*command.Call) {
	return func(c *command.Call) {
		if len(c.Args) > 3 {
			c.Fail(command.WrongArguments(c.Spec.Name))
			return
		}
		count, ok := c.OptionalCount()
		if !ok || c.Checking() {
			return
		}
		var l list
		l.open(c, c.Args[1])
		if l.Existed {
			l.take(tail, count, len(c.Args) > 2)
		} else {
			c.Null()
		}
	}
}

// popAnyList returns BLPOP or BRPOP key ... timeout.
func popAnyList(tail bool) func(*command.Call) {
	return func(c *command.Call) {
		last := len(c.Args) - 1
		if c.Wait != nil {
			c.Wait.AtLast = tail
		}
		if value.ParseTimeout(c, last) && !c.Checking() {
			popFirstList(c, c.Args[1:last], tail, 1, false)
		}
	}
}

// lmpop implements LMPOP and BLMPOP.
func lmpop(c *command.Call) {
	if keys, tail, count, ok := value.MultiPop(c, "LEFT", "RIGHT"); ok && !c.Checking() {
		popFirstList(c, keys, tail, count, true)
	}
}

func refundList(tail bool) command.Refund {
	return command.RefundTo(command.Source{Type: keyspace.TypeList, AtTail: tail})
}

func refundLMPop(args [][]byte) command.Source {
	keys, _ := resp.ParseInt(args[1])
	return command.Source{Type: keyspace.TypeList, AtTail: command.Is(args[2+keys], "RIGHT"), KeyInReply: true}
}

func popFirstList(c *command.Call, keys [][]byte, tail bool, count int64, asArray bool) {
	if v, ok := value.FirstFilled(c, keys, keyspace.TypeList); ok {
		c.Array(2)
		c.Bytes(v.Key)
		(&list{v}).take(tail, count, asArray)
	}
}

// lmove implements LMOVE and BLMOVE source destination LEFT|RIGHT LEFT|RIGHT [timeout].
func lmove(c *command.Call) {
	if fromTail, ok := value.ParseSide(c, 3, "LEFT", "RIGHT"); ok {
		if toTail, valid := value.ParseSide(c, 4, "LEFT", "RIGHT"); valid {
			moveElement(c, fromTail, toTail)
		}
	}
}

// rpopLPush implements RPOPLPUSH and BRPOPLPUSH source destination [timeout].
func rpopLPush(c *command.Call) { moveElement(c, atTail, atHead) }

func moveElement(c *command.Call, fromTail, toTail bool) {
	if c.Wait != nil {
		c.Wait.Keys, c.Wait.Target = c.Args[1:2], c.Args[2:3]
	}
	if c.Spec.Flags&command.Blocking != 0 && !value.ParseTimeout(c, len(c.Args)-1) || c.Checking() {
		return
	}
	v, ok := value.FirstFilled(c, c.Args[1:2], keyspace.TypeList)
	if !ok {
		return
	}
	from := list{v}
	if target, exists := c.DB.Get(shard.Of(c.Args[2]), c.Args[2]); !exists || target.Kind() == keyspace.TypeList {
		from.InPlace() // WRONGTYPE cannot follow the pop
	}
	element, popped := from.pop(fromTail, 1)
	switch {
	case !c.Going():
	case bytes.Equal(c.Args[1], c.Args[2]):
		from.saveGrown(from.push(toTail, element), popped)
	default:
		var to list
		to.open(c, c.Args[2])
		to.InPlace()
		c.Note(to.Key, pushAt(toTail))
		to.saveGrown(to.push(toTail, element))
		from.Save(popped)
	}
}

// lindex implements LINDEX key index.
func lindex(c *command.Call) {
	var l list
	l.open(c, c.Args[1])
	if !l.Existed {
		c.Null()
	} else if n, ok := c.Integer(2); ok {
		switch i, exists := l.index(n); {
		case !exists:
			c.Null()
		case l.Blocks != nil:
			l.replySealed(i, i+1)
		default:
			c.Bytes(l.At(i).Key)
		}
	}
}

// lset implements LSET key index element.
func lset(c *command.Call) {
	var l list
	l.open(c, c.Args[1])
	if !l.Existed {
		c.Fail(command.ErrNoSuchKey)
	} else if n, ok := c.Integer(2); ok {
		if i, exists := l.index(n); exists {
			l.InPlace()
			l.Splice(i, i+1, seq.Entry{Key: c.Args[3]})
			l.Save("lset")
			c.OK()
		} else {
			c.Fail("ERR index out of range")
		}
	}
}

// listRange resolves the arguments "key start stop". It returns false during a check.
func listRange(c *command.Call) (l list, from, to int, ok bool) {
	var start, stop int64
	start, ok = c.Integer(2)
	if ok {
		stop, ok = c.Integer(3)
	}
	if !ok || c.Checking() {
		return list{}, 0, 0, false
	}
	l.open(c, c.Args[1])
	from, to = value.IndexRange(start, stop, l.Count())
	return l, from, to, true
}

// lrange implements LRANGE key start stop.
func lrange(c *command.Call) {
	l, from, to, ok := listRange(c)
	if !ok {
		return
	}
	c.Array(to - from)
	if l.Blocks != nil {
		l.replySealed(from, to)
		return
	}
	for _, e := range l.Forward(from, to) {
		c.Bytes(e.Key)
	}
}

// ltrim implements LTRIM key start stop.
func ltrim(c *command.Call) {
	l, from, to, ok := listRange(c)
	if !ok {
		return
	}
	if c.TriesOnLowDisk() && from == 0 && to == l.Count() { // a low disk has no space for an event and a touched WATCH alone
		c.OK()
		return
	}
	l.InPlace()
	if l.Blocks == nil {
		l.Splice(to, l.Len())
		l.Splice(0, from)
	} else {
		l.drop(atTail, l.Count()-to)
		l.drop(atHead, from)
		l.unseal()
	}
	l.Changed = l.Existed // as in Redis, even if all elements stay
	l.saveGrown("ltrim")
	c.OK()
}

// linsert implements LINSERT key BEFORE|AFTER pivot element.
func linsert(c *command.Call) {
	after, ok := value.ParseSide(c, 2, "BEFORE", "AFTER")
	if !ok || c.Checking() {
		return
	}
	var l list
	l.open(c, c.Args[1])
	for i, e := range l.Forward(0, l.Len()) {
		if l.matches(e, c.Args[3]) {
			if after {
				i++
			}
			l.Splice(i, i, seq.Entry{Key: c.Args[4]})
			l.Save("linsert")
			c.Number(l.Len())
			return
		}
	}
	c.Number(-min(l.Len(), 1))
}

// indexBytes is the memory for an index.
const indexBytes = 8

// find returns indexes of an element among the first span elements from an end. It skips
// some matches, and then returns up to count; 0 means all.
func (l *list) find(element []byte, tail bool, span int, skip, count uint64) (indexes []int) {
	from, to := l.end(tail, span)
	for i, e := range l.Walk(from, to, tail) {
		switch {
		case !l.matches(e, element):
		case skip > 0:
			skip--
		default:
			indexes = draft.Append(l.C, indexes, i, indexBytes)
			if uint64(len(indexes)) == count || !l.C.Spend(work.Entry) {
				return indexes
			}
		}
	}
	return indexes
}

// lpos implements LPOS key element [RANK n] [COUNT n] [MAXLEN n].
func lpos(c *command.Call) {
	rank, count, span, asArray := int64(1), int64(1), int64(0), false
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case p.Takes("RANK", 1):
			rank = p.Integer()
			p.Require(rank != 0, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
			p.Require(rank != math.MinInt64 || !c.Has(release.ValkeyErrors), "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
		case p.Takes("COUNT", 1):
			count, asArray = p.AtLeast(0, "ERR COUNT can't be negative"), true
		case p.Takes("MAXLEN", 1):
			span = p.AtLeast(0, "ERR MAXLEN can't be negative")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() || c.Checking() {
		return
	}
	var l list
	l.open(c, c.Args[1])
	if span == 0 || span > int64(l.Len()) {
		span = int64(l.Len())
	}
	indexes := l.find(c.Args[2], rank < 0, int(span), uint64(max(rank, -rank))-1, uint64(count))
	if asArray {
		c.Array(len(indexes))
	} else if len(indexes) == 0 {
		c.Null()
	}
	for i := 0; i < len(indexes) && c.Room(16); i++ {
		c.Number(indexes[i])
	}
}

// lrem implements LREM key count element.
func lrem(c *command.Call) {
	count, ok := c.Integer(2)
	if !ok || c.Checking() {
		return
	}
	var l list
	l.open(c, c.Args[1])
	indexes := l.find(c.Args[3], count < 0, l.Len(), 0, uint64(max(count, -count)))
	if count < 0 {
		slices.Reverse(indexes)
	}
	l.removeAt(indexes)
	l.Save("lrem")
	c.Number(len(indexes))
}

// removeAt removes the elements at ascending indexes. Close ones share a splice, which adds
// the elements between them again.
func (l *list) removeAt(indexes []int) {
	if len(indexes) == 0 {
		return
	}
	if len(indexes) >= manyElements && draft.MayBatch(l.C) {
		l.removeMany(indexes)
		return
	}
	reach := 1 + work.Edit/(work.Entry+2*l.Entries.Bytes()/l.Len())
	for len(indexes) > 0 && l.C.Going() {
		first := len(indexes) - 1
		for first > 0 && indexes[first]-indexes[first-1] <= reach {
			first--
		}
		from, to, next := indexes[first], indexes[len(indexes)-1]+1, first
		var kept []seq.Entry
		for i, e := range l.Forward(from, to) {
			if i == indexes[next] {
				next++
			} else if l.C.Spend(work.Entry + e.Size()) {
				kept = append(kept, e)
			}
		}
		l.Splice(from, to, kept...)
		indexes = indexes[:first]
	}
}

// removeMany is removeAt in bulk.
func (l *list) removeMany(indexes []int) {
	reach := 1 + work.Edit/(work.Next+work.Pack+l.Entries.Bytes()/l.Len())
	for len(indexes) > 0 && l.C.Going() {
		first := len(indexes) - 1
		for first > 0 && indexes[first]-indexes[first-1] <= reach {
			first--
		}
		from, to := indexes[first], indexes[len(indexes)-1]+1
		if to-from == len(indexes)-first {
			l.Splice(from, to)
		} else {
			at, next := from-1, first
			l.Filter(from, to, func(seq.Entry) bool {
				at++
				if at != indexes[next] {
					return true
				}
				next++
				return false
			})
		}
		indexes = indexes[:first]
	}
}
