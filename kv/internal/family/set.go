package family

import (
	"bytes"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

var setCommands = []*command.Spec{
	command.New("sadd", -3, Write|DenyOOM|Fast, 1, 1, 1, "RW insert", short, "set", "1.0.0", "O(log(N)) for each member.", "Add members, and count the new ones", nil, sadd),
	command.New("scard", 2, ReadOnly|Fast, 1, 1, 1, "RO", short, "set", "1.0.0", "O(1)", "Count the members", nil, lengthOf(keyspace.TypeSet)),
	command.New("sdiff", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*K*log(M)) for N members of the first of K sets.", "Return the difference of sets", nil, combineSets(draft.Difference)),
	command.New("sdiffstore", -3, Write|DenyOOM, 1, -1, 1, "OW update, RO access", short, "set", "1.0.0", "That of SDIFF.", "Store the difference of sets", nil, combineSets(draft.Difference)),
	command.New("sinter", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*K*log(M)) for N members of the smallest of K sets.", "Return the intersection of sets", nil, combineSets(draft.Intersection)),
	command.New("sintercard", -3, ReadOnly|MovableKeys, 2, 0, 1, "RO access", short, "set", "7.0.0", "That of SINTER.", "Count the intersection of sets", nil, sinterCard, counted),
	command.New("sinterstore", -3, Write|DenyOOM, 1, -1, 1, "RW update, RO access", short, "set", "1.0.0", "That of SINTER.", "Store the intersection of sets", nil, combineSets(draft.Intersection)),
	command.New("sismember", 3, ReadOnly|Fast, 1, 1, 1, "RO", short, "set", "1.0.0", "O(log(N))", "Report whether a set has a member", nil, sisMember),
	command.New("smembers", 2, ReadOnly, 1, 1, 1, "RO access", manyValues, "set", "1.0.0", "O(N)", "Return all members", nil, smembers),
	command.New("smismember", -3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "set", "6.2.0", "O(log(N)) for each member.", "Report which members a set has", nil, smisMember),
	command.New("smove", 4, Write|Fast|pops, 1, 2, 1, "RW access delete, RW insert", short, "set", "1.0.0", "O(log(N))", "Move a member between sets", nil, smove),
	command.New("spop", -2, Write|Fast|pops, 1, 1, 1, "RW access delete", manyWithCount, "set", "1.0.0", "O(log(N)) for each member.", "Take random members out of a set", nil, spop),
	command.New("srandmember", -2, ReadOnly, 1, 1, 1, "RO access", manyWithCount, "set", "1.0.0", "O(log(N)) for each member.", "Return random members", nil, randomNames(keyspace.TypeSet)),
	command.New("srem", -3, Write|Fast, 1, 1, 1, "RW delete", short, "set", "1.0.0", "O(log(N)) for each member.", "Remove members", nil, srem),
	command.New("sscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "set", "2.8.0", "O(log(N)+M) for M visited members.", "Return the next members after a cursor", nil, scanDictionary(keyspace.TypeSet)),
	command.New("sunion", -2, ReadOnly, 1, -1, 1, "RO access", manyValues, "set", "1.0.0", "O(N*log(N)) for N members of all sets.", "Return the union of sets", nil, combineSets(draft.Union)),
	command.New("sunionstore", -3, Write|DenyOOM, 1, -1, 1, "OW update, RO access", short, "set", "1.0.0", "That of SUNION.", "Store the union of sets", nil, combineSets(draft.Union)),
}

// sadd implements SADD key member ...
func sadd(c *command.Call) {
	if c.Checking() {
		return
	}
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	s.InPlace()
	c.Number(s.PutAll(c.Args[2:]))
	s.Save("sadd")
}

// smembers implements SMEMBERS key.
func smembers(c *command.Call) {
	if !c.Checking() {
		replyMembers(c, draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet))
	}
}

// replyMembers appends a set.
func replyMembers(c *command.Call, s draft.Dictionary) {
	c.Out = resp.AppendSet(c.Out, s.Len())
	for member := range s.All() {
		c.Bytes(member)
	}
}

// srem implements SREM key member ...
func srem(c *command.Call) {
	if !c.Checking() {
		s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
		s.InPlace()
		removed := s.RemoveAll(c.Args[2:])
		s.Save("srem")
		c.Number(removed)
	}
}

// sisMember implements SISMEMBER key member.
func sisMember(c *command.Call) {
	if !c.Checking() {
		s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
		c.Yes(s.Has(c.Args[2]))
	}
}

// smisMember implements SMISMEMBER key member ...
func smisMember(c *command.Call) {
	if c.Checking() {
		return
	}
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	c.Array(len(c.Args) - 2)
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		c.Yes(s.Has(c.Args[i]))
	}
}

// smove implements SMOVE source destination member.
func smove(c *command.Call) {
	if c.Checking() {
		return
	}
	from, member := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet), c.Args[3]
	if !from.Existed || bytes.Equal(c.Args[1], c.Args[2]) {
		c.Yes(from.Has(member))
		return
	}
	to, moved := draft.OpenDictionary(c, c.Args[2], keyspace.TypeSet), from.Remove(member)
	if moved {
		defer c.LimitGrowth(c.Env.Memory())
		to.Put(member, nil)
		from.Save("srem")
		to.Save("sadd")
	}
	c.Yes(moved)
}

// spop implements SPOP key [count].
func spop(c *command.Call) {
	count, ok := c.OptionalCount()
	if !ok || c.Checking() {
		return
	}
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	s.InPlace()
	switch withCount := len(c.Args) > 2; {
	case withCount && count >= int64(s.Len()):
		replyMembers(c, s)
		s.Splice(0, s.Len())
	case withCount && draft.InBulk(c) && s.Hashed() && count*popShare >= int64(s.Len()):
		popMany(&s, int(count))
		count = 0
	case withCount:
		c.Out = resp.AppendSet(c.Out, int(count))
	case s.Len() == 0:
		c.Null()
	}
	for chance := c.Chance(); count > 0 && s.Len() > 0 && c.Going(); count-- {
		i := chance.IntN(s.Len())
		c.Bytes(s.Name(s.At(i)))
		s.Splice(i, i+1)
	}
	s.Save("spop")
}

// popShare is the ratio of members to popped ones up to which one pass over a set is faster
// than single edits. It belongs to the log format.
const popShare = 64

// popMany moves count random members to the reply, in one pass over the set.
func popMany(s *draft.Dictionary, count int) {
	c, chance, left := s.C, s.C.Chance(), s.Len()
	c.Out = resp.AppendSet(c.Out, count)
	s.Filter(0, s.Len(), func(e seq.Entry) bool {
		popped := chance.IntN(left) < count
		left--
		if popped {
			c.Bytes(s.Name(e))
			count--
		}
		return !popped
	})
}
