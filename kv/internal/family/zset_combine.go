package family

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// operand is a sorted set, or a set whose members have the score 1.
type operand struct {
	sorted draft.SortedSet  // empty for a set
	set    draft.Dictionary // empty for a sorted set
	weight float64
}

func (o *operand) len() int { return o.sorted.Len() + o.set.Len() }

// weigh returns a score times the weight. The conversion forbids a fused addition, whose
// result would depend on the processor.
func (o *operand) weigh(score float64) float64 { return float64(score * o.weight) }

func (o *operand) get(member []byte) (score float64, found bool) {
	if o.set.Existed {
		return 1, o.set.Has(member)
	}
	return o.sorted.Get(member)
}

// all yields the members with their weighted scores.
func (o *operand) all() iter.Seq[draft.Scored] {
	return func(yield func(draft.Scored) bool) {
		if o.set.Existed {
			o.set.All()(func(member, _ []byte) bool { return yield(draft.Scored{Member: member, Score: o.weight}) })
			return
		}
		o.sorted.Ranks(0, o.len(), false)(func(m draft.Scored) bool {
			return yield(draft.Scored{Member: m.Member, Score: zeroForNaN(o.weigh(m.Score))})
		})
	}
}

func zeroForNaN(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// combination has the arguments of ZUNION and its relatives.
type combination struct {
	c               *command.Call
	operands        []*operand
	least, greatest bool // AGGREGATE; neither means the sum
	withScores      bool
}

// parseCombination reads "numkeys key ..." and returns the position of the first option. It
// returns false if the command is finished. As in Redis, WRONGTYPE hides wrong options.
func parseCombination(c *command.Call) (b combination, next int, ok bool) {
	first := c.Spec.FirstKey
	switch n, ok := c.Integer(first - 1); {
	case !ok:
	case n < 1:
		c.Fail("ERR at least 1 input key is needed for '" + c.Spec.Name + "' command")
	case n > int64(len(c.Args)-first):
		c.Fail(command.ErrSyntax)
	case !c.Checking():
		for next = first; next < first+int(n) && c.Spend(2*work.Entry); next++ {
			o := &operand{weight: 1}
			if v := draft.OpenAmong(c, c.Args[next], keyspace.TypeZSet, keyspace.TypeSet); v.Kind == keyspace.TypeSet {
				o.set.Collection = v
			} else {
				o.sorted.Collection = v
			}
			b.operands = append(b.operands, o)
		}
		b.c = c
		return b, next, c.Going()
	}
	return b, 0, false
}

// parseOptions parses the arguments from i on. It returns false if the call has failed.
func (b *combination) parseOptions(i int, weighted bool) (ok bool) {
	for c := b.c; i < len(c.Args); i++ {
		switch arg, left := c.Args[i], len(c.Args)-i-1; {
		case command.Is(arg, "WEIGHTS") && weighted && left >= len(b.operands):
			for _, o := range b.operands {
				i++
				if o.weight, ok = parseDoubleAt(c, i, "ERR weight value is not a float"); !ok {
					return false
				}
			}
		case command.Is(arg, "AGGREGATE") && weighted && left > 0:
			i++
			b.least, b.greatest = command.Is(c.Args[i], "MIN"), command.Is(c.Args[i], "MAX")
			if !b.least && !b.greatest && !command.Is(c.Args[i], "SUM") {
				c.Fail(command.ErrSyntax)
				return false
			}
		case command.Is(arg, "WITHSCORES") && !c.Spec.IsWrite():
			b.withScores = true
		default:
			c.Fail(command.ErrSyntax)
			return false
		}
	}
	return true
}

// aggregate combines two scores. The second one may be NaN.
func (b *combination) aggregate(total, score float64) float64 {
	switch {
	case !b.least && !b.greatest:
		return zeroForNaN(total + score)
	case b.least && score < total, b.greatest && score > total:
		return score
	}
	return total
}

// smallestFirst gives the operands Redis' order, on which the rounding of sums depends.
func (b *combination) smallestFirst() {
	slices.SortStableFunc(b.operands, func(x, y *operand) int { return cmp.Compare(x.len(), y.len()) })
}

func scoreUnion(b *combination) (members []draft.Scored) {
	b.smallestFirst()
	largest := b.operands[len(b.operands)-1].len()
	if !b.c.Spend(work.Entry * largest) {
		return nil
	}
	members = make([]draft.Scored, 0, largest)
	places := make(map[string]int, largest)
	for _, o := range b.operands {
		for m := range o.all() {
			b.c.Spend(work.Entry + len(m.Member))
			if i, found := places[string(m.Member)]; found {
				members[i].Score = b.aggregate(members[i].Score, m.Score)
			} else if len(members) < largest || b.c.Spend(2*work.Entry) {
				places[string(m.Member)] = len(members)
				members = append(members, m)
			}
		}
	}
	return members
}

func scoreIntersection(b *combination) []draft.Scored {
	b.smallestFirst()
	return slices.Collect(b.filter(true))
}

func scoreDifference(b *combination) []draft.Scored { return slices.Collect(b.filter(false)) }

// filter yields the members of the first operand that are inside all others, or outside
// all of them.
func (b *combination) filter(inside bool) iter.Seq[draft.Scored] {
	return func(yield func(draft.Scored) bool) {
	members:
		for m := range b.operands[0].all() {
			for _, o := range b.operands[1:] {
				score, found := o.get(m.Member)
				if found != inside || !b.c.Going() {
					continue members
				}
				if found {
					m.Score = b.aggregate(m.Score, o.weigh(score))
				}
			}
			if !b.c.Spend(work.Entry) || !yield(m) {
				return
			}
		}
	}
}

// combineScores returns a command such as ZUNION numkeys key ... [option ...], or its
// form with a destination.
func combineScores(operation func(*combination) []draft.Scored, weighted bool) func(*command.Call) {
	return func(c *command.Call) {
		b, next, ok := parseCombination(c)
		if !ok || !b.parseOptions(next, weighted) {
			return
		}
		members, size := operation(&b), 0
		if c.Spec.IsWrite() {
			storeScores(c, c.Args[1], members, c.Spec.Name)
			return
		}
		for _, m := range members {
			size += len(m.Member)
		}
		if !c.Spend(work.Sort(len(members), size)) {
			return
		}
		slices.SortFunc(members, draft.CompareScored)
		c.Array(len(members))
		for _, m := range members {
			scored(c, m, b.withScores)
		}
	}
}

// zinterCard implements ZINTERCARD numkeys key ... [LIMIT n].
func zinterCard(c *command.Call) {
	b, next, ok := parseCombination(c)
	if !ok {
		return
	}
	limit, ok := countLimit(c, next)
	if !ok {
		return
	}
	b.smallestFirst()
	n := 0
	for range b.filter(true) {
		n++
		if int64(n) == limit {
			break
		}
	}
	c.Number(n)
}
