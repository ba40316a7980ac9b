package kv

import (
	"bytes"
	"slices"

	"diskv/internal/seq"
)

var listCommands = []*Spec{
	{"blmove", 6, Write | DenyOOM | NoScript | Blocking, 1, 2, 1, "RW access delete, RW insert", oneValue, "list", "6.2.0", "O(log(N))", "Wait for an element, and move it between lists", nil, lmove},
	{"blmpop", -5, Write | Blocking | MovableKeys | counted | nullArrays, 3, 0, 1, "RW access delete", manyValues, "list", "7.0.0", "That of LMPOP.", "Wait for elements in any of the lists, and take them", nil, lmpop},
	{"blpop", -3, Write | NoScript | Blocking | nullArrays, 1, -2, 1, "RW access delete", oneValue, "list", "2.0.0", "O(K+log(N)) for K keys.", "Wait for any of the lists, and take its first element", nil, popAnyList(atHead)},
	{"brpop", -3, Write | NoScript | Blocking | nullArrays, 1, -2, 1, "RW access delete", oneValue, "list", "2.0.0", "O(K+log(N)) for K keys.", "Wait for any of the lists, and take its last element", nil, popAnyList(atTail)},
	{"brpoplpush", 4, Write | DenyOOM | NoScript | Blocking, 1, 2, 1, "RW access delete, RW insert", oneValue, "list", "2.2.0", "O(log(N))", "Wait for a list, and move its last element to the head of another", nil, rpopLPush},
	{"lindex", 3, ReadOnly, 1, 1, 1, "RO access", oneValue, "list", "1.0.0", "O(log(N))", "Return the element at an index", nil, lindex},
	{"linsert", 5, Write | DenyOOM, 1, 1, 1, "RW insert", short, "list", "2.2.0", "O(M) for M visited elements.", "Add an element next to another one", nil, linsert},
	{"llen", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "list", "1.0.0", "O(1)", "Count the elements", nil, lengthOf(TypeList)},
	{"lmove", 5, Write | DenyOOM, 1, 2, 1, "RW access delete, RW insert", oneValue, "list", "6.2.0", "O(log(N))", "Move an element between lists", nil, lmove},
	{"lmpop", -4, Write | MovableKeys | counted | nullArrays, 2, 0, 1, "RW access delete", manyValues, "list", "7.0.0", "O(K+log(N)+M) for K keys and M returned elements.", "Take elements from the first existing list", nil, lmpop},
	{"lpop", -2, Write | Fast | nullArrayWithCount, 1, 1, 1, "RW access delete", manyWithCount, "list", "1.0.0", "O(log(N)+M) for M returned elements.", "Take elements from the head", nil, popList(atHead)},
	{"lpos", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "list", "6.0.6", "O(M) for M visited elements.", "Find the indexes of an element", nil, lpos},
	{"lpush", -3, Write | DenyOOM | Fast | feeds, 1, 1, 1, "RW insert", short, "list", "1.0.0", "O(log(N)+M) for M new elements.", "Add elements at the head", nil, pushList(atHead, true)},
	{"lpushx", -3, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "list", "2.2.0", "That of LPUSH.", "Add elements at the head of an existing list", nil, pushList(atHead, false)},
	{"lrange", 4, ReadOnly, 1, 1, 1, "RO access", manyValues, "list", "1.0.0", "O(log(N)+M) for M returned elements.", "Return the elements between two indexes", nil, lrange},
	{"lrem", 4, Write, 1, 1, 1, "RW delete", short, "list", "1.0.0", "O(M) for M visited elements.", "Remove occurrences of an element", nil, lrem},
	{"lset", 4, Write | DenyOOM, 1, 1, 1, "RW update", short, "list", "1.0.0", "O(log(N))", "Replace the element at an index", nil, lset},
	{"ltrim", 4, Write, 1, 1, 1, "RW delete", short, "list", "1.0.0", "O(log(N))", "Keep only the elements between two indexes", nil, ltrim},
	{"rpop", -2, Write | Fast | nullArrayWithCount, 1, 1, 1, "RW access delete", manyWithCount, "list", "1.0.0", "That of LPOP.", "Take elements from the tail", nil, popList(atTail)},
	{"rpoplpush", 3, Write | DenyOOM, 1, 2, 1, "RW access delete, RW insert", oneValue, "list", "1.2.0", "O(log(N))", "Move the last element of a list to the head of another", nil, rpopLPush},
	{"rpush", -3, Write | DenyOOM | Fast | feeds, 1, 1, 1, "RW insert", short, "list", "1.0.0", "That of LPUSH.", "Add elements at the tail", nil, pushList(atTail, true)},
	{"rpushx", -3, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "list", "2.2.0", "That of LPUSH.", "Add elements at the tail of an existing list", nil, pushList(atTail, false)},
}

// list has its elements as the keys of its entries, from head to tail. The values are empty.
type list struct{ collection }

// The ends of a list.
const atHead, atTail = false, true

func (c *call) list(key []byte) list { return list{c.collection(key, TypeList)} }

// push adds the elements one after another at an end.
func (l *list) push(tail bool, elements ...[]byte) (event string) {
	entries := make([]seq.Entry, len(elements))
	for i, element := range elements {
		entries[i].Key = element
	}
	if tail {
		l.splice(l.len(), l.len(), entries...)
		return "rpush"
	}
	slices.Reverse(entries)
	l.splice(0, 0, entries...)
	return "lpush"
}

// end returns the range of n elements at an end.
func (l *list) end(tail bool, n int) (from, to int) {
	if tail {
		return l.len() - n, l.len()
	}
	return 0, n
}

// pop moves n elements from an end to the reply, and returns the last of them.
func (l *list) pop(tail bool, n int) (element []byte, event string) {
	from, to := l.end(tail, n)
	for _, e := range l.walk(from, to, tail) {
		element = e.Key
		l.c.bytes(element)
	}
	if l.splice(from, to); tail {
		return element, "rpop"
	}
	return element, "lpop"
}

// take pops up to count elements, and saves the list.
func (l *list) take(tail bool, count int64, asArray bool) {
	n := int(min(count, int64(l.len())))
	if asArray {
		l.c.array(n)
	}
	_, event := l.pop(tail, n)
	l.save(event)
}

// matches reports whether an entry holds an element.
func (l *list) matches(e seq.Entry, element []byte) bool {
	return len(e.Key) == len(element) && l.c.spend(len(element)/8) && bytes.Equal(e.Key, element)
}

// index converts an index that may count from the tail.
func (l *list) index(i int64) (index int, exists bool) {
	if i < 0 {
		i += int64(l.len())
	}
	return int(i), i >= 0 && i < int64(l.len())
}

// pushList returns a command such as LPUSH key element ...
func pushList(tail, create bool) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		l := c.list(c.args[1])
		if create || l.existed {
			l.save(l.push(tail, c.args[2:]...))
		}
		c.number(l.len())
	}
}

// popList returns LPOP or RPOP key [count].
func popList(tail bool) func(*call) {
	return func(c *call) {
		if len(c.args) > 3 {
			c.fail(wrongArguments(c.spec.Name))
			return
		}
		count, ok := c.optionalCount()
		if !ok || c.checking() {
			return
		}
		if l := c.list(c.args[1]); l.existed {
			l.take(tail, count, len(c.args) > 2)
		} else {
			c.null()
		}
	}
}

// popAnyList returns BLPOP or BRPOP key ... timeout.
func popAnyList(tail bool) func(*call) {
	return func(c *call) {
		last := len(c.args) - 1
		if c.wait != nil {
			c.wait.atLast = tail
		}
		if c.timeout(last) && !c.checking() {
			c.popFirstList(c.args[1:last], tail, 1, false)
		}
	}
}

// lmpop implements LMPOP and BLMPOP.
func lmpop(c *call) {
	if keys, tail, count, ok := c.multiPop("LEFT", "RIGHT"); ok && !c.checking() {
		c.popFirstList(keys, tail, count, true)
	}
}

func (c *call) popFirstList(keys [][]byte, tail bool, count int64, asArray bool) {
	if v, ok := c.firstFilled(keys, TypeList); ok {
		c.array(2)
		c.bytes(v.key)
		(&list{v}).take(tail, count, asArray)
	}
}

// lmove implements LMOVE and BLMOVE source destination LEFT|RIGHT LEFT|RIGHT [timeout].
func lmove(c *call) {
	if fromTail, ok := c.side(3, "LEFT", "RIGHT"); ok {
		if toTail, valid := c.side(4, "LEFT", "RIGHT"); valid {
			c.moveElement(fromTail, toTail)
		}
	}
}

// rpopLPush implements RPOPLPUSH and BRPOPLPUSH source destination [timeout].
func rpopLPush(c *call) { c.moveElement(atTail, atHead) }

func (c *call) moveElement(fromTail, toTail bool) {
	if c.wait != nil {
		c.wait.keys, c.wait.target = c.args[1:2], c.args[2:3]
	}
	if c.spec.Flags&Blocking != 0 && !c.timeout(len(c.args)-1) || c.checking() {
		return
	}
	v, ok := c.firstFilled(c.args[1:2], TypeList)
	if !ok {
		return
	}
	from := list{v}
	element, popped := from.pop(fromTail, 1)
	switch {
	case !c.going():
	case bytes.Equal(c.args[1], c.args[2]):
		from.save(from.push(toTail, element), popped)
	default:
		to := c.list(c.args[2])
		to.save(to.push(toTail, element))
		from.save(popped)
	}
}

// lindex implements LINDEX key index.
func lindex(c *call) {
	if c.checking() {
		return
	}
	if l := c.list(c.args[1]); !l.existed {
		c.null()
	} else if n, ok := c.integer(2); ok {
		if i, exists := l.index(n); exists {
			c.bytes(l.at(i).Key)
		} else {
			c.null()
		}
	}
}

// lset implements LSET key index element.
func lset(c *call) {
	if c.checking() {
		return
	}
	if l := c.list(c.args[1]); !l.existed {
		c.fail(errNoSuchKey)
	} else if n, ok := c.integer(2); ok {
		if i, exists := l.index(n); exists {
			l.splice(i, i+1, seq.Entry{Key: c.args[3]})
			l.save("lset")
			c.ok()
		} else {
			c.fail("ERR index out of range")
		}
	}
}

// listRange resolves the arguments "key start stop". It returns false during a check.
func (c *call) listRange() (l list, from, to int, ok bool) {
	var start, stop int64
	if start, ok = c.integer(2); ok {
		stop, ok = c.integer(3)
	}
	if !ok || c.checking() {
		return list{}, 0, 0, false
	}
	l = c.list(c.args[1])
	from, to = indexRange(start, stop, l.len())
	return l, from, to, true
}

// lrange implements LRANGE key start stop.
func lrange(c *call) {
	if l, from, to, ok := c.listRange(); ok {
		c.array(to - from)
		for _, e := range l.forward(from, to) {
			c.bytes(e.Key)
		}
	}
}

// ltrim implements LTRIM key start stop.
func ltrim(c *call) {
	if l, from, to, ok := c.listRange(); ok {
		l.splice(to, l.len())
		l.splice(0, from)
		l.changed = l.existed // as in Redis, even if all elements stay
		l.save("ltrim")
		c.ok()
	}
}

// linsert implements LINSERT key BEFORE|AFTER pivot element.
func linsert(c *call) {
	after, ok := c.side(2, "BEFORE", "AFTER")
	if !ok || c.checking() {
		return
	}
	l := c.list(c.args[1])
	for i, e := range l.forward(0, l.len()) {
		if l.matches(e, c.args[3]) {
			if after {
				i++
			}
			l.splice(i, i, seq.Entry{Key: c.args[4]})
			l.save("linsert")
			c.number(l.len())
			return
		}
	}
	c.number(-min(l.len(), 1))
}

// find returns indexes of an element among the first span elements from an end. It skips
// some matches, and then returns up to count; 0 means all.
func (l *list) find(element []byte, tail bool, span int, skip, count uint64) (indexes []int) {
	from, to := l.end(tail, span)
	for i, e := range l.walk(from, to, tail) {
		switch {
		case !l.matches(e, element):
		case skip > 0:
			skip--
		default:
			if indexes = append(indexes, i); uint64(len(indexes)) == count || !l.c.spend(workEntry) {
				return indexes
			}
		}
	}
	return indexes
}

// lpos implements LPOS key element [RANK n] [COUNT n] [MAXLEN n].
func lpos(c *call) {
	rank, count, span, asArray, ok := int64(1), int64(1), int64(0), false, true
	for i := 3; i < len(c.args) && ok; i += 2 {
		switch option, more := c.args[i], i+1 < len(c.args); {
		case more && is(option, "RANK"):
			if rank, ok = c.integer(i + 1); ok && rank == 0 {
				c.fail("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
				return
			}
		case more && is(option, "COUNT"):
			count, ok = c.atLeast(i+1, 0, "ERR COUNT can't be negative")
			asArray = true
		case more && is(option, "MAXLEN"):
			span, ok = c.atLeast(i+1, 0, "ERR MAXLEN can't be negative")
		default:
			c.fail(errSyntax)
			return
		}
	}
	if !ok || c.checking() {
		return
	}
	l := c.list(c.args[1])
	if span == 0 || span > int64(l.len()) {
		span = int64(l.len())
	}
	indexes := l.find(c.args[2], rank < 0, int(span), uint64(max(rank, -rank))-1, uint64(count))
	if asArray {
		c.array(len(indexes))
	} else if len(indexes) == 0 {
		c.null()
	}
	for i := 0; i < len(indexes) && c.room(16); i++ {
		c.number(indexes[i])
	}
}

// lrem implements LREM key count element.
func lrem(c *call) {
	count, ok := c.integer(2)
	if !ok || c.checking() {
		return
	}
	l := c.list(c.args[1])
	indexes := l.find(c.args[3], count < 0, l.len(), 0, uint64(max(count, -count)))
	if count < 0 {
		slices.Reverse(indexes)
	}
	l.removeAt(indexes)
	l.save("lrem")
	c.number(len(indexes))
}

// removeAt removes the elements at ascending indexes. Close ones share a splice, which adds
// the elements between them again.
func (l *list) removeAt(indexes []int) {
	if len(indexes) == 0 {
		return
	}
	reach := 1 + workEdit/(workEntry+2*l.entries.Bytes()/l.len())
	for len(indexes) > 0 && l.c.going() {
		first := len(indexes) - 1
		for first > 0 && indexes[first]-indexes[first-1] <= reach {
			first--
		}
		from, to, next := indexes[first], indexes[len(indexes)-1]+1, first
		var kept []seq.Entry
		for i, e := range l.forward(from, to) {
			if i == indexes[next] {
				next++
			} else if l.c.spend(workEntry + e.Size()) {
				kept = append(kept, e)
			}
		}
		l.splice(from, to, kept...)
		indexes = indexes[:first]
	}
}
