package zset

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// rangeUnit is the meaning of the bounds of a range in a sorted set.
type rangeUnit uint8

const (
	byOption rangeUnit = iota // an option of the command decides
	byRank
	byScore
	byName
)

// memberRange is a parsed range. Only the pair of its unit is set. Only ZRANGE has a window or a direction.
type memberRange struct {
	unit   rangeUnit
	ranks  [2]int64
	orders [2]uint64 // of the first score inside, and of the first one after the range
	names  [2][]byte // as in the command

	value.Window
	reverse bool
}

// parseMemberRange parses the arguments with the lower and the upper bound.
func parseMemberRange(c *command.Call, unit rangeUnit, lower, upper int) (r memberRange, ok bool) {
	r.unit = unit
	for end, i := range [2]int{lower, upper} {
		text, exclusive := bytes.CutPrefix(c.Args[i], []byte("("))
		switch unit {
		case byScore:
			var score float64
			score, _, ok = value.LenientDouble(c, text)
			if !ok {
				c.Fail("ERR min or max is not a float")
			}
			r.orders[end] = draft.ScoreOrder(score)
			if exclusive == (end == 0) {
				r.orders[end]++
			}
		case byName:
			r.names[end] = c.Args[i]
			ok = exclusive || bytes.HasPrefix(text, []byte("[")) || command.Is(text, "-") || command.Is(text, "+")
			if !ok {
				c.Fail("ERR min or max not valid string range item")
			}
		default:
			r.ranks[end], ok = c.Integer(i)
		}
		if !ok {
			break
		}
	}
	return r, ok
}

// locate returns the first rank in a range, and the first one after it.
func locate(z *draft.SortedSet, r memberRange) (from, to int) {
	switch r.unit {
	case byScore:
		from, to = z.Below(r.orders[0]), z.Below(r.orders[1])
	case byName:
		if isSmallAndMixed(z) {
			return walkNames(z, &r)
		}
		from, to = nameRank(z, r.names[0], '['), nameRank(z, r.names[1], '(')
	default:
		from, to = value.IndexRange(r.ranks[0], r.ranks[1], z.Len())
	}
	return from, max(from, to)
}

// nameRank counts the members up to a bound. An equal member does not count if the bound
// has the mark. With different scores the names may be out of order. A search by ranks then
// still has the same result for every shape of the tree.
func nameRank(z *draft.SortedSet, bound []byte, mark byte) int {
	switch bound[0] {
	case '-':
		return 0
	case '+':
		return z.Len()
	}
	return sort.Search(z.Len(), func(rank int) bool {
		z.C.Spend(len(bound) / 16)
		return !isBefore(z.AtRank(rank).Member, bound, mark)
	})
}

// isBefore reports whether [nameRank] counts a member.
func isBefore(member, bound []byte, mark byte) bool {
	if bound[0] == '-' || bound[0] == '+' {
		return bound[0] == '+'
	}
	order := bytes.Compare(member, bound[1:])
	return order < 0 || order == 0 && bound[0] != mark
}

// isSmallAndMixed reports whether a sorted set has few members, whose names may be out of order because their scores differ.
func isSmallAndMixed(z *draft.SortedSet) bool {
	n := z.Len()
	return z.C.Has(release.WalkedNames) && n > 1 && n <= draft.SmallSortedSet && z.AtRank(0).Score != z.AtRank(n-1).Score
}

// walkNames is locate for such a set. As in Redis and Valkey, the range begins at the first member within its near bound.
// It ends at the next one beyond its far bound, unless LIMIT skips that.
func walkNames(z *draft.SortedSet, r *memberRange) (from, to int) {
	var afterNear, beforeFar []bool
	for m := range z.Ranks(0, z.Len(), r.reverse) {
		z.C.Spend(len(m.Member) / 8)
		near, far := !isBefore(m.Member, r.names[0], '['), isBefore(m.Member, r.names[1], '(')
		if r.reverse {
			near, far = far, near
		}
		afterNear, beforeFar = append(afterNear, near), append(beforeFar, far)
	}
	n := len(afterNear)
	from = slices.Index(afterNear, true)
	if from < 0 || !afterNear[n-1] || !beforeFar[0] || !beforeFar[from] {
		return 0, 0
	}
	to = from + int(min(max(r.Offset, 0), int64(n-from)))
	for to < n && beforeFar[to] {
		to++
	}
	if r.reverse {
		return n - to, n - from
	}
	return from, to
}

// zcount returns ZCOUNT or ZLEXCOUNT key min max.
func zcount(unit rangeUnit) func(*command.Call) {
	return func(c *command.Call) {
		if r, ok := parseMemberRange(c, unit, 2, 3); ok && !c.Checking() {
			z := draft.OpenSortedSet(c, c.Args[1])
			from, to := locate(&z, r)
			c.Number(to - from)
		}
	}
}

// zremRange returns a command such as ZREMRANGEBYSCORE key min max.
func zremRange(unit rangeUnit) func(*command.Call) {
	return func(c *command.Call) {
		if r, ok := parseMemberRange(c, unit, 2, 3); ok && !c.Checking() {
			z := draft.OpenSortedSet(c, c.Args[1])
			from, to := locate(&z, r)
			z.RemoveRanks(from, to)
			z.Save(c.Spec.Name)
			c.Number(to - from)
		}
	}
}

// rangeQuery has the arguments of ZRANGE after its key.
type rangeQuery struct {
	memberRange
	withScores bool
	needsKey   bool // an absent key gives null
}

func parseRangeQuery(c *command.Call, unit rangeUnit, reverse bool) (q rangeQuery, ok bool) {
	lower, upper := c.Spec.LastKey+1, c.Spec.LastKey+2
	q.unit = unit
	q.reverse = reverse
	q.Count = -1
	p := value.OptionsFrom(c, upper+1)
	for p.More() {
		switch {
		case !c.Spec.IsWrite() && p.Flag("WITHSCORES"):
			q.withScores = true
		case !c.Spec.IsWrite() && p.Is("XX") && p.TakeIf(c.Uses(release.ExistenceOptions)):
			q.needsKey = true
		case p.Takes("LIMIT", 2):
			q.Window = p.Window()
		case unit == byOption && !q.reverse && p.Flag("REV"):
			q.reverse = true
		case q.unit == byOption && p.Flag("BYSCORE"):
			q.unit = byScore
		case q.unit == byOption && p.Flag("BYLEX"):
			q.unit = byName
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() {
		return q, false
	}
	unit = cmp.Or(q.unit, byRank)
	switch {
	case unit == byRank && q.Count != -1:
		c.Fail("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
		return q, false
	case unit == byName && q.withScores:
		c.Fail("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
		return q, false
	case unit != byRank && q.reverse:
		lower, upper = upper, lower
	}
	r, ok := parseMemberRange(c, unit, lower, upper)
	r.Window, r.reverse = q.Window, q.reverse
	q.memberRange = r
	return q, ok
}

// zrange returns ZRANGE key start stop [option ...], one of its older forms, or ZRANGESTORE.
func zrange(unit rangeUnit, reverse bool) func(*command.Call) {
	return func(c *command.Call) {
		q, ok := parseRangeQuery(c, unit, reverse)
		if !ok || c.Checking() {
			return
		}
		z := draft.OpenSortedSet(c, c.Args[c.Spec.LastKey])
		if q.needsKey && !z.Existed {
			c.Null()
			return
		}
		from, to := locate(&z, q.memberRange)
		if q.unit != byRank {
			from, to = q.Narrow(from, to, q.reverse)
		} else if q.reverse {
			from, to = z.Len()-to, z.Len()-from
		}
		if c.Spec.IsWrite() {
			storeRanks(c, &z, from, to)
			return
		}
		c.Array(to - from)
		for m := range z.Ranks(from, to, q.reverse) {
			scored(c, m, q.withScores)
		}
	}
}

// storeRanks executes ZRANGESTORE. A large result shares its rank entries with the source.
func storeRanks(c *command.Call, z *draft.SortedSet, from, to int) {
	if to-from <= draft.SmallSortedSet {
		storeScores(c, c.Args[1], slices.Collect(z.Ranks(from, to, false)), c.Spec.Name)
		return
	}
	result := draft.SortedSet{Collection: draft.Replacement(c, c.Args[1], keyspace.TypeZSet)}
	result.Entries = z.Entries
	switch {
	case from == 0:
		result.RemoveRanks(to, z.Len())
	case to == z.Len():
		result.RemoveRanks(0, from)
	default:
		result.Splice(z.Base()+to, z.Entries.Len())
		result.Splice(0, z.Base()+from)
		result.BuildIndex()
	}
	// Shared entries cost no work, but a restart gives each copy its own memory.
	defer c.LimitGrowth(c.Env.Memory())
	result.Save(c.Spec.Name)
	c.Number(to - from)
}
