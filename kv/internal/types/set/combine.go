package set

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// openSets returns the combination of the sets at some keys. It has no operands if the command
// must stop.
func openSets(c *command.Call, operation draft.Operation, keys [][]byte) *draft.Combination {
	b, smallest := &draft.Combination{C: c, Operation: operation}, 0
	if !c.Budget.Hold(draft.OperandBytes * len(keys)) {
		return b
	}
	b.Operands = make([]draft.Operand, len(keys))
	for i, key := range keys {
		b.Operands[i] = draft.Operand{Collection: draft.Open(c, key, keyspace.TypeSet), Weight: 1}
		if b.Operands[i].Len() < b.Operands[smallest].Len() {
			smallest = i
		}
	}
	if operation == draft.Intersection {
		first := b.Operands[smallest]
		others := slices.DeleteFunc(b.Operands, func(o draft.Operand) bool { return bytes.Equal(o.Key, first.Key) })
		b.Operands = slices.Insert(others, 0, first)
	}
	return b
}

// mergedSets is the number of other sets that [filterSet] may pass with a cursor. It belongs to the log format.
const mergedSets = 4

// large is [draft.Combination.Large], unless all sets already have one order.
func large(b *draft.Combination) bool {
	if !b.Large() {
		return false
	}
	first, others := &b.Operands[0], b.Operands[1:]
	if !b.C.Has(release.MergedSmallSets) || b.Operation == draft.Union || len(others) == 0 || len(others) > mergedSets {
		return true
	}
	for i := range others {
		if !mergeable(first, &others[i]) {
			return true
		}
	}
	return false
}

// searchSets yields the members of a combination that is not large, perhaps with repeats.
func searchSets(b *draft.Combination, yield func(member []byte) bool) {
	switch {
	case !b.C.Going():
	case b.Operation != draft.Union:
		filterSet(&b.Operands[0], b.Operands[1:], b.Operation == draft.Intersection, yield)
	default:
		for i := range b.Operands {
			filterSet(&b.Operands[i], nil, true, yield)
		}
	}
}

// filterSet yields the members of s that are inside all other sets, or outside all of them.
func filterSet(s *draft.Operand, others []draft.Operand, inside bool, yield func([]byte) bool) {
	var cursors [mergedSets]seq.Cursor
	var merged [len(cursors)]bool
	for i := range min(len(others), len(cursors)) {
		merged[i] = mergeable(s, &others[i])
		if merged[i] {
			cursors[i] = others[i].Entries.Cursor(0, others[i].Len())
		}
	}
	price := s.C.Prices().Seek // that of Has
	if s.C.Has(release.MergedSmallSets) {
		price /= 2
	}
	has := func(i int, member []byte) bool {
		if i >= len(cursors) || !merged[i] {
			return others[i].Set().Has(member)
		}
		s.C.Spend(price)
		return advance(&cursors[i], member)
	}
	for member := range s.Set().All() {
		i := 0
		for i < len(others) && s.C.Going() && has(i, member) == inside {
			i++
		}
		if i == len(others) && !yield(member) {
			return
		}
	}
}

// mergeable reports whether two sets have the same order, and one pass over the other is faster than a search for each member of s.
func mergeable(s, other *draft.Operand) bool {
	const stepsPerSearch = 8 // belongs to the log format
	return s.Entries.Form == draft.SmallForm && other.Entries.Form == draft.SmallForm && other.Len() <= stepsPerSearch*s.Len()
}

// advance moves a cursor in a set of the small form up to a member, and returns true if the set has it.
func advance(c *seq.Cursor, member []byte) bool {
	for ; c.Valid(); c.Next() {
		if order := draft.CompareAsNumbers(c.Key, member); order >= 0 {
			return order == 0
		}
	}
	return false
}

// smallSetOf returns a combination that is not large, as a replacement for a key.
func smallSetOf(b *draft.Combination, key []byte) draft.Dictionary {
	var members []seq.Entry
	searchSets(b, func(member []byte) bool {
		members = append(members, seq.Entry{Key: member})
		return b.C.Spend(work.Entry)
	})
	result := draft.Dictionary{Collection: draft.Replacement(b.C, key, keyspace.TypeSet)}
	result.Fill(members)
	return result
}

// combineSets returns a command such as SUNION key ... or SUNIONSTORE destination key ...
func combineSets(operation draft.Operation) func(*command.Call) {
	return func(c *command.Call) {
		if c.Spec.IsWrite() {
			storeSets(openSets(c, operation, c.Args[2:]))
		} else {
			replySets(openSets(c, operation, c.Args[1:]))
		}
	}
}

func storeSets(b *draft.Combination) {
	c, combine := b.C, smallSetOf
	if large(b) {
		combine = (*draft.Combination).Set
	}
	result := combine(b, c.Args[1])
	result.Save(c.Spec.Name)
	c.Number(result.Len())
}

func replySets(b *draft.Combination) {
	c := b.C
	if !large(b) {
		replyMembers(c, smallSetOf(b, nil))
		return
	}
	n, members := b.Members()
	c.Out = resp.AppendSet(c.Out, n)
	for member := range members {
		c.Bytes(member)
	}
}

// countSets returns a command such as SINTERCARD numkeys key ... [LIMIT n]. The count is exact even with the APPROX of
// SUNIONCARD, because a merge needs no memory that an estimate could save.
func countSets(operation draft.Operation) func(*command.Call) {
	return func(c *command.Call) {
		keys, ok := c.AtLeast(1, 1, "ERR numkeys should be greater than 0")
		if !ok {
			return
		}
		if keys > int64(len(c.Args)-2) {
			c.Fail("ERR Number of keys can't be greater than number of args")
			return
		}
		limit, ok := value.CountLimit(c, 2+int(keys), operation == draft.Union)
		if ok && !c.Checking() {
			c.Number(count(openSets(c, operation, c.Args[2:2+keys]), limit))
		}
	}
}

// count returns the number of members of a combination, up to a limit; 0 means no limit.
func count(b *draft.Combination, limit int64) (n int) {
	if large(b) || b.Operation == draft.Union { // a search would repeat members
		return b.Count(limit)
	}
	searchSets(b, func([]byte) bool {
		n++
		return int64(n) != limit
	})
	return n
}
