package kv

import (
	"math"

	"diskv/internal/resp"
)

var sortedSetCommands = []*Spec{
	{"bzmpop", -5, Write | Blocking | MovableKeys | counted | nullArrays, 3, 0, 1, "RW access delete", manyValues, "sorted-set", "7.0.0", "O(log(N)) for each member.", "ZMPOP that waits for a member", nil, zmpop},
	{"bzpopmax", -3, Write | NoScript | Fast | Blocking | nullArrays, 1, -2, 1, "RW access delete", oneValue, "sorted-set", "5.0.0", "O(log(N))", "Take the last member, or wait for one", nil, bzpop(true)},
	{"bzpopmin", -3, Write | NoScript | Fast | Blocking | nullArrays, 1, -2, 1, "RW access delete", oneValue, "sorted-set", "5.0.0", "O(log(N))", "Take the first member, or wait for one", nil, bzpop(false)},
	{"zadd", -4, Write | DenyOOM | Fast | feeds, 1, 1, 1, "RW update", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Set the scores of members", nil, zadd(addOptions{})},
	{"zcard", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "sorted-set", "1.2.0", "O(1)", "Count the members", nil, zcard},
	{"zcount", 4, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members between two scores", nil, zcount(byScore)},
	{"zdiff", -3, ReadOnly | MovableKeys | counted | flatPairs, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the difference of sorted sets", nil, combineScores(scoreDifference, false)},
	{"zdiffstore", -4, Write | DenyOOM | MovableKeys | counted | destinationFirst, 3, 0, 1, "OW update, RO access", short, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Store the difference of sorted sets", nil, combineScores(scoreDifference, false)},
	{"zincrby", 4, Write | DenyOOM | Fast, 1, 1, 1, "RW access update", short, "sorted-set", "1.2.0", "O(log(N))", "Add a number to a score", nil, zadd(addOptions{increment: true})},
	{"zinter", -3, ReadOnly | MovableKeys | counted | flatPairs, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the intersection of sorted sets", nil, combineScores(scoreIntersection, true)},
	{"zintercard", -3, ReadOnly | MovableKeys | counted, 2, 0, 1, "RO access", short, "sorted-set", "7.0.0", "O(N*log(N)) for N members of all sets.", "Count the intersection of sorted sets", nil, zinterCard},
	{"zinterstore", -4, Write | DenyOOM | MovableKeys | counted | destinationFirst, 3, 0, 1, "OW update, RO access", short, "sorted-set", "2.0.0", "O(N*log(N)) for N members of all sets.", "Store the intersection of sorted sets", nil, combineScores(scoreIntersection, true)},
	{"zlexcount", 4, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.8.9", "O(log(N)^2)", "Count the members between two names", nil, zcount(byName)},
	{"zmpop", -4, Write | MovableKeys | counted | nullArrays, 2, 0, 1, "RW access delete", manyValues, "sorted-set", "7.0.0", "O(log(N)) for each member.", "Take members from the first existing sorted set", nil, zmpop},
	{"zmscore", -3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Return the scores of several members", nil, zscore},
	{"zpopmax", -2, Write | Fast | flatPairs, 1, 1, 1, "RW access delete", manyWithCount, "sorted-set", "5.0.0", "O(log(N)) for each member.", "Take the last members", nil, zpop(true)},
	{"zpopmin", -2, Write | Fast | flatPairs, 1, 1, 1, "RW access delete", manyWithCount, "sorted-set", "5.0.0", "O(log(N)) for each member.", "Take the first members", nil, zpop(false)},
	{"zrandmember", -2, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyWithCount, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Return random members", nil, zrandMember},
	{"zrange", -4, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.2.0", "O(log(N)+M) for M members.", "Return a range by rank, score or name", nil, zrange(byOption, false)},
	{"zrangebylex", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.9", "O(log(N)^2+M) for M members.", "Return the members between two names", nil, zrange(byName, false)},
	{"zrangebyscore", -4, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.0.5", "O(log(N)+M) for M members.", "Return the members between two scores", nil, zrange(byScore, false)},
	{"zrangestore", -5, Write | DenyOOM, 1, 2, 1, "OW update, RO access", short, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Store the result of ZRANGE", nil, zrange(byOption, false)},
	{"zrank", 3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members before a member", nil, zrank(false)},
	{"zrem", -3, Write | Fast, 1, 1, 1, "RW delete", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Remove members", nil, zrem},
	{"zremrangebylex", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "2.8.9", "O(log(N)) for each member.", "Remove the members between two names", nil, zremRange(byName)},
	{"zremrangebyrank", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "2.0.0", "O(log(N)) for each member.", "Remove the members between two ranks", nil, zremRange(byRank)},
	{"zremrangebyscore", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Remove the members between two scores", nil, zremRange(byScore)},
	{"zrevrange", -4, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.2.0", "O(log(N)+M) for M members.", "ZRANGE in descending order", nil, zrange(byRank, true)},
	{"zrevrangebylex", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.9", "O(log(N)^2+M) for M members.", "ZRANGEBYLEX in descending order", nil, zrange(byName, true)},
	{"zrevrangebyscore", -4, ReadOnly | flatPairs, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.2.0", "O(log(N)+M) for M members.", "ZRANGEBYSCORE in descending order", nil, zrange(byScore, true)},
	{"zrevrank", 3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members after a member", nil, zrank(true)},
	{"zscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.0", "O(log(N)+M) for M members.", "Return the next members after a cursor", nil, zscan},
	{"zscore", 3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "sorted-set", "1.2.0", "O(log(N))", "Return the score of a member", nil, zscore},
	{"zunion", -3, ReadOnly | MovableKeys | counted | flatPairs, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the union of sorted sets", nil, combineScores(scoreUnion, true)},
	{"zunionstore", -4, Write | DenyOOM | MovableKeys | counted | destinationFirst, 3, 0, 1, "OW update, RO access", short, "sorted-set", "2.0.0", "O(N*log(N)) for N members of all sets.", "Store the union of sorted sets", nil, combineScores(scoreUnion, true)},
}

// addOptions are the options of ZADD.
type addOptions struct{ nx, xx, gt, lt, countChanged, increment bool }

// take reports whether an argument is an option, and sets it.
func (o *addOptions) take(arg []byte) bool {
	switch {
	case is(arg, "NX"):
		o.nx = true
	case is(arg, "XX"):
		o.xx = true
	case is(arg, "GT"):
		o.gt = true
	case is(arg, "LT"):
		o.lt = true
	case is(arg, "CH"):
		o.countChanged = true
	case is(arg, "INCR"):
		o.increment = true
	default:
		return false
	}
	return true
}

// allow reports whether a member may get a new score.
func (o *addOptions) allow(exists bool, old, score float64) bool {
	if !exists {
		return !o.xx
	}
	refused := o.nx || o.gt && score <= old || o.lt && score >= old
	return !refused
}

// zadd returns ZADD key [option ...] score member ... or ZINCRBY key increment member.
func zadd(preset addOptions) func(*call) {
	return func(c *call) {
		o, i := preset, 2
		for i < len(c.args) && o.take(c.args[i]) {
			i++
		}
		switch left := len(c.args) - i; {
		case left == 0 || left%2 != 0:
			c.fail(errSyntax)
		case o.nx && o.xx:
			c.fail("ERR XX and NX options at the same time are not compatible")
		case o.nx && (o.gt || o.lt) || o.gt && o.lt:
			c.fail("ERR GT, LT, and/or NX options at the same time are not compatible")
		case o.increment && left > 2:
			c.fail("ERR INCR option supports a single increment-element pair")
		case !c.checking(): // parsing many scores needs a budget
			members := make([]scored, 0, left/2)
			for ; i < len(c.args); i += 2 {
				score, ok := c.double(i, errNotFloat)
				if !ok {
					return
				}
				members = append(members, scored{c.args[i+1], score})
			}
			if o.increment {
				c.incrementScore(o, members[0])
			} else {
				c.setScores(o, members)
			}
		}
	}
}

// incrementScore executes ZADD with INCR.
func (c *call) incrementScore(o addOptions, m scored) {
	z := c.sortedSet(c.args[1])
	old, existed := z.get(m.member)
	if existed {
		m.score += old
	}
	switch {
	case !o.allow(existed, old, m.score):
		c.null()
	case math.IsNaN(m.score):
		c.fail("ERR resulting score is not a number (NaN)")
	default:
		if !existed || m.score != old {
			z.change([]scoreChange{{m, old, existed, true}})
			z.save("zincr")
		}
		c.score(m.score)
	}
}

// setScores executes ZADD without INCR. A repeated member sees its earlier change.
func (c *call) setScores(o addOptions, members []scored) {
	z, count := c.sortedSet(c.args[1]), 0
	changes, places := make([]scoreChange, 0, len(members)), make(map[string]int, len(members))
	for _, m := range members {
		if !c.spend(workEntry + len(m.member)) {
			return
		}
		var change scoreChange
		place, repeated := places[string(m.member)]
		if repeated {
			change = changes[place]
		} else {
			change.old, change.existed = z.get(m.member)
			change.score, change.exists = change.old, change.existed
		}
		if !o.allow(change.exists, change.score, m.score) || change.exists && change.score == m.score {
			continue
		}
		if !change.exists || o.countChanged {
			count++
		}
		if change.scored, change.exists = m, true; repeated {
			changes[place] = change
		} else {
			places[string(m.member)] = len(changes)
			changes = append(changes, change)
		}
	}
	z.change(changes)
	z.save("zadd")
	c.number(count)
}

// storeScores replaces a key by distinct members, and replies with their number.
func (c *call) storeScores(key []byte, members []scored, event string) {
	z := sortedSet{c.replacement(key, TypeZSet)}
	z.fill(members)
	z.save(event)
	c.number(len(members))
}

// zrem implements ZREM key member ...
func zrem(c *call) {
	if c.checking() {
		return
	}
	z, seen := c.sortedSet(c.args[1]), map[string]bool{}
	var changes []scoreChange
	for i := 2; i < len(c.args) && c.going(); i++ {
		member := c.args[i]
		if old, found := z.get(member); found && c.spend(2*workEntry+len(member)) && !seen[string(member)] {
			seen[string(member)] = true
			changes = append(changes, scoreChange{scored: scored{member: member}, old: old, existed: true})
		}
	}
	z.change(changes)
	z.save("zrem")
	c.number(len(changes))
}

// zcard implements ZCARD key.
func zcard(c *call) {
	if !c.checking() {
		z := c.sortedSet(c.args[1])
		c.number(z.len())
	}
}

// zscore implements ZSCORE key member and ZMSCORE key member ...
func zscore(c *call) {
	if c.checking() {
		return
	}
	z := c.sortedSet(c.args[1])
	if c.spec.Arity < 0 {
		c.array(len(c.args) - 2)
	}
	for i := 2; i < len(c.args) && c.going(); i++ {
		if score, found := z.get(c.args[i]); found {
			c.score(score)
		} else {
			c.null()
		}
	}
}

// zrank returns ZRANK or ZREVRANK key member.
func zrank(reverse bool) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		z := c.sortedSet(c.args[1])
		score, found := z.get(c.args[2])
		if !found {
			c.null()
			return
		}
		rank := z.before(scored{c.args[2], score}.rankKey())
		if reverse {
			rank = z.len() - 1 - rank
		}
		c.number(rank)
	}
}

// scored appends a member, or the pair of member and score.
func (c *call) scored(m scored, withScore bool) {
	if !withScore {
		c.bytes(m.member)
		return
	}
	c.array(2)
	c.bytes(m.member)
	c.score(m.score)
}

// zrandMember implements ZRANDMEMBER key [count [WITHSCORES]].
func zrandMember(c *call) {
	count, withScores, ok := c.sampleOptions("WITHSCORES")
	if !ok || c.checking() {
		return
	}
	z := c.sortedSet(c.args[1])
	ranks := z.sample(z.len(), count)
	if len(c.args) > 2 {
		c.array(len(ranks))
	} else if len(ranks) == 0 {
		c.null()
	}
	for _, rank := range ranks {
		c.scored(scoredOf(z.entries.At(z.entries.Len()-1-rank)), withScores) // Redis lists a whole set backwards
	}
}

// zscan implements ZSCAN key cursor [MATCH pattern] [COUNT n]. A small sorted set arrives
// in one reply.
func zscan(c *call) {
	v, o, ok := c.beginScan(TypeZSet)
	if !ok {
		return
	}
	z := sortedSet{v}
	from, to, next := 0, z.len(), uint64(0)
	if z.hashed() {
		from, to, next = z.page([]byte(indexPrefix), z.len(), o)
	}
	var found [][]byte
	for _, e := range z.forward(from, to) {
		if m := scoredOf(e); c.scanned(o, m.member) && c.spend(workScore+workEntry) {
			found = append(found, m.member, resp.AppendDoubleText(nil, m.score))
		}
	}
	c.endScan(next, found)
}
