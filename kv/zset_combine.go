package kv

import (
	"cmp"
	"iter"
	"math"
	"slices"
)

// operand is a sorted set, or a set whose members have the score 1.
type operand struct {
	sorted sortedSet  // empty for a set
	set    dictionary // empty for a sorted set
	weight float64
}

func (o *operand) len() int { return o.sorted.len() + o.set.len() }

// weigh returns a score times the weight. The conversion forbids a fused addition, whose
// result would depend on the processor.
func (o *operand) weigh(score float64) float64 { return float64(score * o.weight) }

func (o *operand) get(member []byte) (score float64, found bool) {
	if o.set.existed {
		return 1, o.set.has(member)
	}
	return o.sorted.get(member)
}

// all yields the members with their weighted scores.
func (o *operand) all() iter.Seq[scored] {
	return func(yield func(scored) bool) {
		if o.set.existed {
			o.set.all()(func(member, _ []byte) bool { return yield(scored{member, o.weight}) })
			return
		}
		o.sorted.ranks(0, o.len(), false)(func(m scored) bool { return yield(scored{m.member, zeroForNaN(o.weigh(m.score))}) })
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
	c               *call
	operands        []*operand
	least, greatest bool // AGGREGATE; neither means the sum
	withScores      bool
}

// combination reads "numkeys key ..." and returns the position of the first option. It
// returns false if the command is finished. As in Redis, WRONGTYPE hides wrong options.
func (c *call) combination() (b combination, next int, ok bool) {
	first := c.spec.FirstKey
	switch n, ok := c.integer(first - 1); {
	case !ok:
	case n < 1:
		c.fail("ERR at least 1 input key is needed for '" + c.spec.Name + "' command")
	case n > int64(len(c.args)-first):
		c.fail(errSyntax)
	case !c.checking():
		for next = first; next < first+int(n) && c.spend(2*workEntry); next++ {
			o := &operand{weight: 1}
			if v := c.collectionAmong(c.args[next], TypeZSet, TypeSet); v.kind == TypeSet {
				o.set.collection = v
			} else {
				o.sorted.collection = v
			}
			b.operands = append(b.operands, o)
		}
		b.c = c
		return b, next, c.going()
	}
	return b, 0, false
}

// parseOptions parses the arguments from i on. It returns false if the call has failed.
func (b *combination) parseOptions(i int, weighted bool) (ok bool) {
	for c := b.c; i < len(c.args); i++ {
		switch arg, left := c.args[i], len(c.args)-i-1; {
		case is(arg, "WEIGHTS") && weighted && left >= len(b.operands):
			for _, o := range b.operands {
				i++
				if o.weight, ok = c.double(i, "ERR weight value is not a float"); !ok {
					return false
				}
			}
		case is(arg, "AGGREGATE") && weighted && left > 0:
			i++
			if b.least, b.greatest = is(c.args[i], "MIN"), is(c.args[i], "MAX"); !b.least && !b.greatest && !is(c.args[i], "SUM") {
				c.fail(errSyntax)
				return false
			}
		case is(arg, "WITHSCORES") && !c.spec.IsWrite():
			b.withScores = true
		default:
			c.fail(errSyntax)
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

func scoreUnion(b *combination) (members []scored) {
	b.smallestFirst()
	largest := b.operands[len(b.operands)-1].len()
	if !b.c.spend(workEntry * largest) {
		return nil
	}
	members = make([]scored, 0, largest)
	places := make(map[string]int, largest)
	for _, o := range b.operands {
		for m := range o.all() {
			b.c.spend(workEntry + len(m.member))
			if i, found := places[string(m.member)]; found {
				members[i].score = b.aggregate(members[i].score, m.score)
			} else if len(members) < largest || b.c.spend(2*workEntry) {
				places[string(m.member)] = len(members)
				members = append(members, m)
			}
		}
	}
	return members
}

func scoreIntersection(b *combination) []scored {
	b.smallestFirst()
	return slices.Collect(b.filter(true))
}

func scoreDifference(b *combination) []scored { return slices.Collect(b.filter(false)) }

// filter yields the members of the first operand that are inside all others, or outside
// all of them.
func (b *combination) filter(inside bool) iter.Seq[scored] {
	return func(yield func(scored) bool) {
	members:
		for m := range b.operands[0].all() {
			for _, o := range b.operands[1:] {
				score, found := o.get(m.member)
				if found != inside || !b.c.going() {
					continue members
				}
				if found {
					m.score = b.aggregate(m.score, o.weigh(score))
				}
			}
			if !b.c.spend(workEntry) || !yield(m) {
				return
			}
		}
	}
}

// combineScores returns a command such as ZUNION numkeys key ... [option ...], or its
// form with a destination.
func combineScores(operation func(*combination) []scored, weighted bool) func(*call) {
	return func(c *call) {
		b, next, ok := c.combination()
		if !ok || !b.parseOptions(next, weighted) {
			return
		}
		members, size := operation(&b), 0
		if c.spec.IsWrite() {
			c.storeScores(c.args[1], members, c.spec.Name)
			return
		}
		for _, m := range members {
			size += len(m.member)
		}
		if !c.spend(sortWork(len(members), size)) {
			return
		}
		slices.SortFunc(members, compareScored)
		c.array(len(members))
		for _, m := range members {
			c.scored(m, b.withScores)
		}
	}
}

// zinterCard implements ZINTERCARD numkeys key ... [LIMIT n].
func zinterCard(c *call) {
	b, next, ok := c.combination()
	if !ok {
		return
	}
	limit, ok := c.countLimit(next)
	if !ok {
		return
	}
	b.smallestFirst()
	n := 0
	for range b.filter(true) {
		if n++; int64(n) == limit {
			break
		}
	}
	c.number(n)
}
