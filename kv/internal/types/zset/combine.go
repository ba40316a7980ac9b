package zset

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// scoreIn returns the score of a member of an operand, without the weight.
func scoreIn(o *draft.Operand, member []byte) (score float64, found bool) {
	if o.Kind == keyspace.TypeSet {
		return 1, o.Set().Has(member)
	}
	return o.SortedSet().Get(member)
}

// weighted yields the members of an operand with their weighted scores.
func weighted(o *draft.Operand) iter.Seq[draft.Scored] {
	return func(yield func(draft.Scored) bool) {
		if o.Kind == keyspace.TypeSet {
			o.Set().All()(func(member, _ []byte) bool { return yield(draft.Scored{Member: member, Score: o.Weight}) })
			return
		}
		o.SortedSet().Ranks(0, o.Members(), false)(func(m draft.Scored) bool {
			return yield(draft.Scored{Member: m.Member, Score: draft.ZeroForNaN(o.Weigh(m.Score))})
		})
	}
}

// combination has the arguments of ZUNION and its relatives.
type combination struct {
	draft.Combination
	least, greatest bool // AGGREGATE; neither means the sum
	withScores      bool
}

// parseCombination reads "numkeys key ..." and returns the position of the first option. It
// returns false if the command is finished. As in Redis, WRONGTYPE hides wrong options.
func parseCombination(c *command.Call, operation draft.Operation) (b *combination, next int, ok bool) {
	first := c.Spec.FirstKey
	switch n, ok := c.Integer(first - 1); {
	case !ok:
	case n < 1:
		c.Fail("ERR at least 1 input key is needed for '" + c.Spec.Name + "' command")
	case n > int64(len(c.Args)-first):
		c.Fail(command.ErrSyntax)
	case c.Checking():
	case c.Budget.Hold(draft.OperandBytes * int(n)):
		b = &combination{Combination: draft.Combination{C: c, Operation: operation, Operands: make([]draft.Operand, 0, n)}}
		b.Aggregate = b.aggregate
		for next = first; next < first+int(n) && c.Spend(2*work.Entry); next++ {
			v := draft.OpenAmong(c, c.Args[next], keyspace.TypeZSet, keyspace.TypeSet)
			b.Operands = append(b.Operands, draft.Operand{Collection: v, Weight: 1})
		}
		return b, next, c.Going()
	}
	return nil, 0, false
}

// parseOptions parses the arguments from i on. It returns false if the call has failed.
func (b *combination) parseOptions(i int) (ok bool) {
	c, weighs := b.C, b.Operation != draft.Difference
	p := value.OptionsFrom(c, i)
	for p.More() {
		switch {
		case weighs && p.Takes("WEIGHTS", len(b.Operands)):
			for k := 0; k < len(b.Operands) && p.OK(); k++ {
				b.Operands[k].Weight, ok = value.ParseDoubleAt(c, p.Skip(1), "ERR weight value is not a float")
				p.Check(ok)
			}
		case weighs && p.Takes("AGGREGATE", 1):
			word := p.Bytes()
			b.least, b.greatest = command.Is(word, "MIN"), command.Is(word, "MAX")
			counts := command.Is(word, "COUNT") && c.Has(release.AggregateCount)
			for k := 0; k < len(b.Operands) && c.Has(release.AggregateCount) && c.Spend(1); k++ {
				b.Operands[k].Counts = counts
			}
			p.Require(b.least || b.greatest || counts || command.Is(word, "SUM"), command.ErrSyntax)
		case !c.Spec.IsWrite() && p.Flag("WITHSCORES"):
			b.withScores = true
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return p.OK()
}

// aggregate combines two scores. The second one may be NaN.
func (b *combination) aggregate(total, score float64) float64 {
	switch {
	case !b.least && !b.greatest:
		return draft.ZeroForNaN(total + score)
	case b.least && score < total, b.greatest && score > total:
		return score
	}
	return total
}

// smallestFirst gives the operands Redis' order, on which the rounding of sums depends.
func (b *combination) smallestFirst() {
	slices.SortStableFunc(b.Operands, func(x, y draft.Operand) int {
		b.C.Budget.Pass(work.Entry)
		return cmp.Compare(x.Members(), y.Members())
	})
}

// search returns the members of a combination that is not large, in any order.
func (b *combination) search() []draft.Scored {
	if b.Operation != draft.Union {
		return slices.Collect(b.filter())
	}
	largest := b.Operands[len(b.Operands)-1].Members()
	if !b.C.Spend(work.Entry * largest) {
		return nil
	}
	members, places := make([]draft.Scored, 0, largest), make(map[string]int, largest)
	for k := range b.Operands {
		for m := range weighted(&b.Operands[k]) {
			b.C.Spend(work.Entry + len(m.Member))
			if i, found := places[string(m.Member)]; found {
				members[i].Score = b.aggregate(members[i].Score, m.Score)
			} else if len(members) < largest || b.C.Spend(2*work.Entry) {
				places[string(m.Member)] = len(members)
				members = append(members, m)
			}
		}
	}
	return members
}

// filter yields the members of the first operand that are inside all others, or for a
// difference outside all of them.
func (b *combination) filter() iter.Seq[draft.Scored] {
	return func(yield func(draft.Scored) bool) {
	members:
		for m := range weighted(&b.Operands[0]) {
			for k := 1; k < len(b.Operands); k++ {
				score, found := scoreIn(&b.Operands[k], m.Member)
				if found != (b.Operation == draft.Intersection) || !b.C.Going() {
					continue members
				}
				if found {
					m.Score = b.aggregate(m.Score, b.Operands[k].Weigh(score))
				}
			}
			if !b.C.Spend(work.Entry) || !yield(m) {
				return
			}
		}
	}
}

// ranks returns the number of members, and yields them in the order of their scores.
func (b *combination) ranks() (n int, sorted iter.Seq[draft.Scored]) {
	if b.Large() {
		return b.Ranks()
	}
	members, size := b.search(), 0
	for _, m := range members {
		size += len(m.Member)
	}
	if !b.C.Spend(work.Sort(len(members), size)) {
		members = nil
	}
	slices.SortFunc(members, draft.CompareScored)
	return len(members), slices.Values(members)
}

// combineScores returns a command such as ZUNION numkeys key ... [option ...], or its
// form with a destination.
func combineScores(operation draft.Operation) func(*command.Call) {
	return func(c *command.Call) {
		b, next, ok := parseCombination(c, operation)
		if !ok || !b.parseOptions(next) {
			return
		}
		if operation != draft.Difference {
			b.smallestFirst()
		}
		switch {
		case !c.Spec.IsWrite():
			n, members := b.ranks()
			c.Array(n)
			for m := range members {
				scored(c, m, b.withScores)
			}
		case b.Large():
			z := b.SortedSet(c.Args[1])
			z.Save(c.Spec.Name)
			c.Number(z.Len())
		default:
			storeScores(c, c.Args[1], b.search(), c.Spec.Name)
		}
	}
}

// zinterCard implements ZINTERCARD numkeys key ... [LIMIT n].
func zinterCard(c *command.Call) {
	b, next, ok := parseCombination(c, draft.Intersection)
	if !ok {
		return
	}
	limit, ok := value.CountLimit(c, next, false)
	if !ok {
		return
	}
	b.smallestFirst()
	if b.Large() {
		c.Number(b.Count(limit))
		return
	}
	n := 0
	for range b.filter() {
		n++
		if int64(n) == limit {
			break
		}
	}
	c.Number(n)
}
