package set

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

var setCommands = command.Group("set", []command.Entry{
	{Name: "sadd", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast | command.ArityOnly, Keys: command.OneKey("RW insert"), Run: sadd, Idle: command.InAnyForm, Keeps: command.InAnyForm,
		Syntax: "@key member...", Since: "1.0.0", Complexity: "O(log(N)) for each member.", Summary: "Add members, and count the new ones"},
	{Name: "scard", Arity: 2, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO"), Run: value.LengthOf(keyspace.TypeSet),
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Count the members"},
	{Name: "sdiff", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run: combineSets(draft.Difference), Reply: command.ManyValues,
		Syntax: "@key...", Tips: "nondeterministic_output_order",
		Since: "1.0.0", Complexity: "O(N*K*log(M)) for N members of the first of K sets.", Summary: "Return the difference of sets"},
	{Name: "sdiffcard", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: countSets(draft.Difference), Layout: command.Counted, Level: release.SetCounts,
		Syntax: "#numkeys @key... [LIMIT:#limit]", Since: "8.10.0", Complexity: "That of SDIFF.", Summary: "Count the difference of sets"},
	{Name: "sdiffstore", Arity: -3, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "OW update, RO access"},
		Run:    combineSets(draft.Difference),
		Syntax: "@destination @key...", Since: "1.0.0", Complexity: "That of SDIFF.", Summary: "Store the difference of sets"},
	{Name: "sinter", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run: combineSets(draft.Intersection), Reply: command.ManyValues,
		Syntax: "@key...", Tips: "nondeterministic_output_order",
		Since: "1.0.0", Complexity: "O(N*K*log(M)) for N members of the smallest of K sets.", Summary: "Return the intersection of sets"},
	{Name: "sintercard", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: countSets(draft.Intersection), Layout: command.Counted,
		Syntax: "#numkeys @key... [LIMIT:#limit]", Since: "7.0.0", Complexity: "That of SINTER.", Summary: "Count the intersection of sets"},
	{Name: "sinterstore", Arity: -3, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RW update, RO access"},
		Run:    combineSets(draft.Intersection),
		Syntax: "@destination @key...", Since: "1.0.0", Complexity: "That of SINTER.", Summary: "Store the intersection of sets"},
	{Name: "sismember", Arity: -3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"),
		Run: sisMember, OptionsLevel: release.ExistenceOptions,
		Syntax: "@key member [XX]", Since: "1.0.0", Complexity: "O(log(N))", Summary: "Report whether a set has a member"},
	{Name: "smembers", Arity: 2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: smembers, Reply: command.ManyValues,
		Syntax: "@key", Tips: "nondeterministic_output_order", Since: "1.0.0", Complexity: "O(N)", Summary: "Return all members"},
	{Name: "smismember", Arity: -3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: smisMember,
		Syntax: "@key member...", Since: "6.2.0", Complexity: "O(log(N)) for each member.", Summary: "Report which members a set has"},
	{Name: "smove", Arity: 4, Flags: command.Write | command.Fast | command.Pops | command.ArityOnly, Keys: command.MoveKeys,
		Run: smove, Idle: command.InAnyForm,
		Syntax: "@source @destination member", Since: "1.0.0", Complexity: "O(log(N))", Summary: "Move a member between sets"},
	{Name: "spop", Arity: -2, Flags: command.Write | command.Fast | command.Pops, Keys: command.OneKey("RW access delete"),
		Run: spop, Reply: command.ManyWithCount, Idle: command.InAnyForm, Refund: command.RefundTo(command.Source{Type: keyspace.TypeSet}),
		Syntax: "@key [#count]", Tips: "nondeterministic_output",
		Since: "1.0.0", Complexity: "O(log(N)) for each member.", Summary: "Take random members out of a set"},
	{Name: "srandmember", Arity: -2, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: srandMember, Reply: command.ManyWithCount,
		Syntax: "@key [#count]", Tips: "nondeterministic_output", Since: "1.0.0", Complexity: "O(log(N)) for each member.", Summary: "Return random members"},
	{Name: "srem", Arity: -3, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW delete"), Run: srem, Idle: command.InAnyForm,
		Syntax: "@key member...", Since: "1.0.0", Complexity: "O(log(N)) for each member.", Summary: "Remove members"},
	{Name: "sscan", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: value.ScanDictionary(keyspace.TypeSet, compact), Reply: command.ManyValues,
		Syntax: "@key #cursor [MATCH:/pattern] [COUNT:#count]", Tips: "nondeterministic_output",
		Since: "2.8.0", Complexity: "O(log(N)+M) for M visited members.", Summary: "Return the next members after a cursor"},
	{Name: "sunion", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run: combineSets(draft.Union), Reply: command.ManyValues,
		Syntax: "@key...", Tips: "nondeterministic_output_order",
		Since: "1.0.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Return the union of sets"},
	{Name: "sunioncard", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: countSets(draft.Union), Layout: command.Counted, Level: release.SetCounts,
		Syntax: "#numkeys @key... [APPROX] [LIMIT:#limit]", Since: "8.10.0", Complexity: "That of SUNION.", Summary: "Count the union of sets"},
	{Name: "sunionstore", Arity: -3, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "OW update, RO access"},
		Run:    combineSets(draft.Union),
		Syntax: "@destination @key...", Since: "1.0.0", Complexity: "That of SUNION.", Summary: "Store the union of sets"},
})

// sadd implements SADD key member ...
func sadd(c *command.Call) {
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	s.InPlace()
	c.Number(s.PutAll(c.Args[2:]))
	s.Save("sadd")
	c.NoteAdded(c.Args[1])
}

// smembers implements SMEMBERS key.
func smembers(c *command.Call) {
	replyMembers(c, draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet))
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
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	s.InPlace()
	removed := s.RemoveAll(c.Args[2:])
	s.Save("srem")
	c.Number(removed)
}

// sisMember implements SISMEMBER key member [XX]. With XX an absent key gives -1.
func sisMember(c *command.Call) {
	needsKey := len(c.Args) == 4 && command.Is(c.Args[3], "XX")
	if len(c.Args) > 3 && !needsKey {
		c.Fail(command.ErrSyntax)
		return
	}
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	if needsKey && !s.Existed {
		c.Number(-1)
		return
	}
	c.Yes(s.Has(c.Args[2]))
}

// smisMember implements SMISMEMBER key member ...
func smisMember(c *command.Call) {
	s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
	c.Array(len(c.Args) - 2)
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		c.Yes(s.Has(c.Args[i]))
	}
}

// smove implements SMOVE source destination member.
func smove(c *command.Call) {
	from, member := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet), c.Args[3]
	if !from.Existed || bytes.Equal(c.Args[1], c.Args[2]) {
		c.Yes(from.Has(member))
		return
	}
	to, moved := draft.OpenDictionary(c, c.Args[2], keyspace.TypeSet), from.Remove(member)
	if moved {
		defer c.LimitMove(c.Env.Memory())
		to.Put(member, nil)
		c.Note(from.Key, keyspace.Taken)
		from.Save("srem")
		to.Save("sadd")
	}
	c.Yes(moved)
}

// srandMember implements SRANDMEMBER key [count].
func srandMember(c *command.Call) {
	if len(c.Args) > 3 {
		c.Fail(command.ErrSyntax)
		return
	}
	if count, _, ok := value.SampleOptions(c, ""); ok && !c.Checking() {
		s := draft.OpenDictionary(c, c.Args[1], keyspace.TypeSet)
		value.ReplySample(&s, count, false)
	}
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
	case withCount && draft.MayBatch(c) && s.Hashed() && count*popShare >= int64(s.Len()):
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
