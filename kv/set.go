package kv

import (
	"bytes"
	"cmp"
	"slices"

	"diskv/internal/resp"
	"diskv/internal/seq"
)

var setCommands = []*Spec{
	{"sadd", -3, Write | DenyOOM | Fast, 1, 1, 1, "RW insert", short, "set", "1.0.0", "O(log(N)) for each member.", "Add members, and count the new ones", nil, sadd},
	{"scard", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "set", "1.0.0", "O(1)", "Count the members", nil, lengthOf(TypeSet)},
	{"sdiff", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*K*log(M)) for N members of the first of K sets.", "Return the difference of sets", nil, combineSets(setDifference)},
	{"sdiffstore", -3, Write | DenyOOM, 1, -1, 1, "OW update, RO access", short, "set", "1.0.0", "That of SDIFF.", "Store the difference of sets", nil, combineSets(setDifference)},
	{"sinter", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*K*log(M)) for N members of the smallest of K sets.", "Return the intersection of sets", nil, combineSets(setIntersection)},
	{"sintercard", -3, ReadOnly | MovableKeys | counted, 2, 0, 1, "RO access", short, "set", "7.0.0", "That of SINTER.", "Count the intersection of sets", nil, sinterCard},
	{"sinterstore", -3, Write | DenyOOM, 1, -1, 1, "RW update, RO access", short, "set", "1.0.0", "That of SINTER.", "Store the intersection of sets", nil, combineSets(setIntersection)},
	{"sismember", 3, ReadOnly | Fast, 1, 1, 1, "RO", short, "set", "1.0.0", "O(log(N))", "Report whether a set has a member", nil, hasName(TypeSet)},
	{"smembers", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "set", "1.0.0", "O(N)", "Return all members", nil, smembers},
	{"smismember", -3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "set", "6.2.0", "O(log(N)) for each member.", "Report which members a set has", nil, smisMember},
	{"smove", 4, Write | Fast, 1, 2, 1, "RW access delete, RW insert", short, "set", "1.0.0", "O(log(N))", "Move a member between sets", nil, smove},
	{"spop", -2, Write | Fast, 1, 1, 1, "RW access delete", manyWithCount, "set", "1.0.0", "O(log(N)) for each member.", "Take random members out of a set", nil, spop},
	{"srandmember", -2, ReadOnly, 1, 1, 1, "RO access", manyWithCount, "set", "1.0.0", "O(log(N)) for each member.", "Return random members", nil, randomNames(TypeSet)},
	{"srem", -3, Write | Fast, 1, 1, 1, "RW delete", short, "set", "1.0.0", "O(log(N)) for each member.", "Remove members", nil, removeNames(TypeSet, "srem")},
	{"sscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "set", "2.8.0", "O(log(N)+M) for M visited members.", "Return the next members after a cursor", nil, scanDictionary(TypeSet)},
	{"sunion", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*log(N)) for N members of all sets.", "Return the union of sets", nil, combineSets(setUnion)},
	{"sunionstore", -3, Write | DenyOOM, 1, -1, 1, "OW update, RO access", short, "set", "1.0.0", "That of SUNION.", "Store the union of sets", nil, combineSets(setUnion)},
}

// sadd implements SADD key member ...
func sadd(c *call) {
	if c.checking() {
		return
	}
	s := c.dictionary(c.args[1], TypeSet)
	c.number(s.putAll(c.args[2:]))
	s.save("sadd")
}

// smembers implements SMEMBERS key.
func smembers(c *call) {
	if !c.checking() {
		c.members(c.dictionary(c.args[1], TypeSet))
	}
}

// members appends a set.
func (c *call) members(s dictionary) {
	c.out = resp.AppendSet(c.out, s.len())
	for member := range s.all() {
		c.bytes(member)
	}
}

// smisMember implements SMISMEMBER key member ...
func smisMember(c *call) {
	if c.checking() {
		return
	}
	s := c.dictionary(c.args[1], TypeSet)
	c.array(len(c.args) - 2)
	for i := 2; i < len(c.args) && c.going(); i++ {
		c.yes(s.has(c.args[i]))
	}
}

// smove implements SMOVE source destination member.
func smove(c *call) {
	if c.checking() {
		return
	}
	from, member := c.dictionary(c.args[1], TypeSet), c.args[3]
	if !from.existed || bytes.Equal(c.args[1], c.args[2]) {
		c.yes(from.has(member))
		return
	}
	to, moved := c.dictionary(c.args[2], TypeSet), from.remove(member)
	if moved {
		defer c.limitGrowth(c.s.Memory())
		to.put(member, nil)
		from.save("srem")
		to.save("sadd")
	}
	c.yes(moved)
}

// spop implements SPOP key [count].
func spop(c *call) {
	count, ok := c.optionalCount()
	if !ok || c.checking() {
		return
	}
	s := c.dictionary(c.args[1], TypeSet)
	switch withCount := len(c.args) > 2; {
	case withCount && count >= int64(s.len()):
		c.members(s)
		s.splice(0, s.len())
	case withCount:
		c.out = resp.AppendSet(c.out, int(count))
	case s.len() == 0:
		c.null()
	}
	for chance := c.chance(); count > 0 && s.len() > 0 && c.going(); count-- {
		i := chance.IntN(s.len())
		c.bytes(s.name(s.at(i)))
		s.splice(i, i+1)
	}
	s.save("spop")
}

// setOperation yields the members of a combination of sets, perhaps with repeats.
type setOperation func(sets []dictionary, yield func(member []byte) bool)

func setUnion(sets []dictionary, yield func([]byte) bool) {
	for i := range sets {
		filterSet(&sets[i], nil, true, yield)
	}
}

func setIntersection(sets []dictionary, yield func([]byte) bool) {
	smallest := slices.MinFunc(sets, func(a, b dictionary) int { return cmp.Compare(a.len(), b.len()) })
	others := slices.DeleteFunc(sets, func(s dictionary) bool { return bytes.Equal(s.key, smallest.key) })
	filterSet(&smallest, others, true, yield)
}

func setDifference(sets []dictionary, yield func([]byte) bool) {
	filterSet(&sets[0], sets[1:], false, yield)
}

// filterSet yields the members of s that are inside all other sets, or outside all of them.
func filterSet(s *dictionary, others []dictionary, inside bool, yield func([]byte) bool) {
	for member := range s.all() {
		i := 0
		for i < len(others) && s.c.going() && others[i].has(member) == inside {
			i++
		}
		if i == len(others) && !yield(member) {
			return
		}
	}
}

func (c *call) sets(keys [][]byte) []dictionary {
	sets := make([]dictionary, len(keys))
	for i, key := range keys {
		sets[i] = c.dictionary(key, TypeSet)
	}
	return sets
}

// combineSets returns a command such as SUNION key ... or SUNIONSTORE destination key ...
func combineSets(operation setOperation) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		keys := c.args[1:]
		if c.spec.IsWrite() {
			keys = keys[1:]
		}
		var members []seq.Entry
		operation(c.sets(keys), func(member []byte) bool {
			members = append(members, seq.Entry{Key: member})
			return c.spend(workEntry)
		})
		result := dictionary{c.replacement(c.args[1], TypeSet)}
		if result.fill(members); !c.spec.IsWrite() {
			c.members(result)
			return
		}
		result.save(c.spec.Name)
		c.number(result.len())
	}
}

// sinterCard implements SINTERCARD numkeys key ... [LIMIT n].
func sinterCard(c *call) {
	keys, ok := c.atLeast(1, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return
	}
	if keys > int64(len(c.args)-2) {
		c.fail("ERR Number of keys can't be greater than number of args")
		return
	}
	limit, ok := c.countLimit(2 + int(keys))
	if !ok || c.checking() {
		return
	}
	n := 0
	setIntersection(c.sets(c.args[2:2+keys]), func([]byte) bool {
		n++
		return int64(n) != limit
	})
	c.number(n)
}

// countLimit parses the arguments "[LIMIT n]" from argument i on. 0 means no limit.
func (c *call) countLimit(i int) (limit int64, ok bool) {
	for ok = true; i < len(c.args) && ok; i += 2 {
		if !is(c.args[i], "LIMIT") || i+1 == len(c.args) {
			c.fail(errSyntax)
			return 0, false
		}
		limit, ok = c.atLeast(i+1, 0, "ERR LIMIT can't be negative")
	}
	return limit, ok
}
