package kv

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// rangeUnit is the meaning of the bounds of a range in a sorted set.
type rangeUnit uint8

const (
	byOption rangeUnit = iota // an option of the command decides
	byRank
	byScore
	byName
)

// memberRange is a parsed range. Only the pair of its unit is set.
type memberRange struct {
	unit   rangeUnit
	ranks  [2]int64
	orders [2]uint64 // of the first score inside, and of the first one after the range
	names  [2][]byte // as in the command
}

// memberRange parses the arguments with the lower and the upper bound.
func (c *call) memberRange(unit rangeUnit, lower, upper int) (r memberRange, ok bool) {
	r.unit = unit
	for end, i := range [2]int{lower, upper} {
		text, exclusive := bytes.CutPrefix(c.args[i], []byte("("))
		switch unit {
		case byScore:
			var score float64
			if score, _, ok = c.lenientDouble(text); !ok {
				c.fail("ERR min or max is not a float")
			}
			if r.orders[end] = scoreOrder(score); exclusive == (end == 0) {
				r.orders[end]++
			}
		case byName:
			r.names[end] = c.args[i]
			if ok = exclusive || bytes.HasPrefix(text, []byte("[")) || is(text, "-") || is(text, "+"); !ok {
				c.fail("ERR min or max not valid string range item")
			}
		default:
			r.ranks[end], ok = c.integer(i)
		}
		if !ok {
			break
		}
	}
	return r, ok
}

// locate returns the first rank in a range, and the first one after it.
func (z *sortedSet) locate(r memberRange) (from, to int) {
	switch r.unit {
	case byScore:
		from, to = z.below(r.orders[0]), z.below(r.orders[1])
	case byName:
		from, to = z.nameRank(r.names[0], '['), z.nameRank(r.names[1], '(')
	default:
		from, to = indexRange(r.ranks[0], r.ranks[1], z.len())
	}
	return from, max(from, to)
}

// nameRank counts the members up to a bound. An equal member does not count if the bound
// has the mark. With different scores the names may be out of order. A search by ranks then
// still has the same result for every shape of the tree.
func (z *sortedSet) nameRank(bound []byte, mark byte) int {
	switch bound[0] {
	case '-':
		return 0
	case '+':
		return z.len()
	}
	return sort.Search(z.len(), func(rank int) bool {
		z.c.spend(len(bound) / 16)
		order := bytes.Compare(z.atRank(rank).member, bound[1:])
		return order > 0 || order == 0 && bound[0] == mark
	})
}

// zcount returns ZCOUNT or ZLEXCOUNT key min max.
func zcount(unit rangeUnit) func(*call) {
	return func(c *call) {
		if r, ok := c.memberRange(unit, 2, 3); ok && !c.checking() {
			z := c.sortedSet(c.args[1])
			from, to := z.locate(r)
			c.number(to - from)
		}
	}
}

// zremRange returns a command such as ZREMRANGEBYSCORE key min max.
func zremRange(unit rangeUnit) func(*call) {
	return func(c *call) {
		if r, ok := c.memberRange(unit, 2, 3); ok && !c.checking() {
			z := c.sortedSet(c.args[1])
			from, to := z.locate(r)
			z.removeRanks(from, to)
			z.save(c.spec.Name)
			c.number(to - from)
		}
	}
}

// window is the option LIMIT offset count. A negative count means all.
type window struct{ offset, count int64 }

// window parses argument i and the next one.
func (c *call) window(i int) (w window, ok bool) {
	if w.offset, ok = c.integer(i); ok {
		w.count, ok = c.integer(i + 1)
	}
	return w, ok
}

// narrow returns the window's part of a range. A negative offset leaves nothing.
func (w window) narrow(from, to int, reverse bool) (int, int) {
	if w.offset < 0 || w.offset >= int64(to-from) {
		return from, from
	}
	skip := int(w.offset)
	n := to - from - skip
	if w.count >= 0 {
		n = int(min(int64(n), w.count))
	}
	if reverse {
		return to - skip - n, to - skip
	}
	return from + skip, from + skip + n
}

// rangeQuery has the arguments of ZRANGE after its key.
type rangeQuery struct {
	memberRange
	window
	reverse, withScores bool
}

func (c *call) rangeQuery(unit rangeUnit, reverse bool) (q rangeQuery, ok bool) {
	lower, upper := c.spec.LastKey+1, c.spec.LastKey+2
	q.unit, q.reverse, q.count = unit, reverse, -1
	for i := upper + 1; i < len(c.args); i++ {
		switch arg := c.args[i]; {
		case is(arg, "WITHSCORES") && !c.spec.IsWrite():
			q.withScores = true
		case is(arg, "LIMIT") && i+2 < len(c.args):
			if q.window, ok = c.window(i + 1); !ok {
				return q, false
			}
			i += 2
		case is(arg, "REV") && unit == byOption && !q.reverse:
			q.reverse = true
		case is(arg, "BYSCORE") && q.unit == byOption:
			q.unit = byScore
		case is(arg, "BYLEX") && q.unit == byOption:
			q.unit = byName
		default:
			c.fail(errSyntax)
			return q, false
		}
	}
	switch unit = cmp.Or(q.unit, byRank); {
	case unit == byRank && q.count != -1:
		c.fail("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
		return q, false
	case unit == byName && q.withScores:
		c.fail("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
		return q, false
	case unit != byRank && q.reverse:
		lower, upper = upper, lower
	}
	q.memberRange, ok = c.memberRange(unit, lower, upper)
	return q, ok
}

// zrange returns ZRANGE key start stop [option ...], one of its older forms, or ZRANGESTORE.
func zrange(unit rangeUnit, reverse bool) func(*call) {
	return func(c *call) {
		q, ok := c.rangeQuery(unit, reverse)
		if !ok || c.checking() {
			return
		}
		z := c.sortedSet(c.args[c.spec.LastKey])
		from, to := z.locate(q.memberRange)
		if q.unit != byRank {
			from, to = q.narrow(from, to, q.reverse)
		} else if q.reverse {
			from, to = z.len()-to, z.len()-from
		}
		if c.spec.IsWrite() {
			c.storeRanks(&z, from, to)
			return
		}
		c.array(to - from)
		for m := range z.ranks(from, to, q.reverse) {
			c.scored(m, q.withScores)
		}
	}
}

// storeRanks executes ZRANGESTORE. A large result shares its rank entries with the source.
func (c *call) storeRanks(z *sortedSet, from, to int) {
	if to-from <= smallSortedSet {
		c.storeScores(c.args[1], slices.Collect(z.ranks(from, to, false)), c.spec.Name)
		return
	}
	result := sortedSet{c.replacement(c.args[1], TypeZSet)}
	switch result.entries = z.entries; {
	case from == 0:
		result.removeRanks(to, z.len())
	case to == z.len():
		result.removeRanks(0, from)
	default:
		result.splice(z.base()+to, z.entries.Len())
		result.splice(0, z.base()+from)
		result.buildIndex()
	}
	// Shared entries cost no work, but a restart gives each copy its own memory.
	defer c.limitGrowth(c.s.Memory())
	result.save(c.spec.Name)
	c.number(to - from)
}
