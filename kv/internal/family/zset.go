package family

import (
	"math"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var sortedSetCommands = []*command.Spec{
	command.New("bzmpop", -5, Write|Blocking|MovableKeys|pops, 3, 0, 1, "RW access delete", manyValues, "sorted-set", "7.0.0", "O(log(N)) for each member.", "ZMPOP that waits for a member", nil, zmpop, counted, nullArrays, ofSortedSets),
	command.New("bzpopmax", -3, Write|firstNoScript|Fast|Blocking|pops, 1, -2, 1, "RW access delete", oneValue, "sorted-set", "5.0.0", "O(log(N))", "Take the last member, or wait for one", nil, bzpop(true), nullArrays, ofSortedSets),
	command.New("bzpopmin", -3, Write|firstNoScript|Fast|Blocking|pops, 1, -2, 1, "RW access delete", oneValue, "sorted-set", "5.0.0", "O(log(N))", "Take the first member, or wait for one", nil, bzpop(false), nullArrays, ofSortedSets),
	command.New("zadd", -4, Write|DenyOOM|Fast|feeds, 1, 1, 1, "RW update", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Set the scores of members", nil, zadd(addOptions{}), ofSortedSets),
	command.New("zcard", 2, ReadOnly|Fast, 1, 1, 1, "RO", short, "sorted-set", "1.2.0", "O(1)", "Count the members", nil, zcard),
	command.New("zcount", 4, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members between two scores", nil, zcount(byScore)),
	command.New("zdiff", -3, ReadOnly|MovableKeys, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the difference of sorted sets", nil, combineScores(draft.Difference), counted, flatPairs),
	command.New("zdiffstore", -4, Write|DenyOOM|MovableKeys, 3, 0, 1, "OW update, RO access", short, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Store the difference of sorted sets", nil, combineScores(draft.Difference), destinationFirst),
	command.New("zincrby", 4, Write|DenyOOM|Fast, 1, 1, 1, "RW access update", short, "sorted-set", "1.2.0", "O(log(N))", "Add a number to a score", nil, zadd(addOptions{increment: true})),
	command.New("zinter", -3, ReadOnly|MovableKeys, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the intersection of sorted sets", nil, combineScores(draft.Intersection), counted, flatPairs),
	command.New("zintercard", -3, ReadOnly|MovableKeys, 2, 0, 1, "RO access", short, "sorted-set", "7.0.0", "O(N*log(N)) for N members of all sets.", "Count the intersection of sorted sets", nil, zinterCard, counted),
	command.New("zinterstore", -4, Write|DenyOOM|MovableKeys, 3, 0, 1, "OW update, RO access", short, "sorted-set", "2.0.0", "O(N*log(N)) for N members of all sets.", "Store the intersection of sorted sets", nil, combineScores(draft.Intersection), destinationFirst),
	command.New("zlexcount", 4, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.8.9", "O(log(N)^2)", "Count the members between two names", nil, zcount(byName)),
	command.New("zmpop", -4, Write|MovableKeys|pops, 2, 0, 1, "RW access delete", manyValues, "sorted-set", "7.0.0", "O(log(N)) for each member.", "Take members from the first existing sorted set", nil, zmpop, counted, nullArrays),
	command.New("zmscore", -3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Return the scores of several members", nil, zscore),
	command.New("zpopmax", -2, Write|Fast|pops, 1, 1, 1, "RW access delete", manyWithCount, "sorted-set", "5.0.0", "O(log(N)) for each member.", "Take the last members", nil, zpop(true), flatPairs),
	command.New("zpopmin", -2, Write|Fast|pops, 1, 1, 1, "RW access delete", manyWithCount, "sorted-set", "5.0.0", "O(log(N)) for each member.", "Take the first members", nil, zpop(false), flatPairs),
	command.New("zrandmember", -2, ReadOnly, 1, 1, 1, "RO access", manyWithCount, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Return random members", nil, zrandMember, flatPairs),
	command.New("zrange", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.2.0", "O(log(N)+M) for M members.", "Return a range by rank, score or name", nil, zrange(byOption, false), flatPairs),
	command.New("zrangebylex", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.9", "O(log(N)^2+M) for M members.", "Return the members between two names", nil, zrange(byName, false)),
	command.New("zrangebyscore", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.0.5", "O(log(N)+M) for M members.", "Return the members between two scores", nil, zrange(byScore, false), flatPairs),
	command.New("zrangestore", -5, Write|DenyOOM, 1, 2, 1, "OW update, RO access", short, "sorted-set", "6.2.0", "O(log(N)) for each member.", "Store the result of ZRANGE", nil, zrange(byOption, false)),
	command.New("zrank", -3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members before a member", nil, zrank(false), nullArrayWithCount, firstWithoutOptions),
	command.New("zrem", -3, Write|Fast, 1, 1, 1, "RW delete", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Remove members", nil, zrem),
	command.New("zremrangebylex", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "2.8.9", "O(log(N)) for each member.", "Remove the members between two names", nil, zremRange(byName)),
	command.New("zremrangebyrank", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "2.0.0", "O(log(N)) for each member.", "Remove the members between two ranks", nil, zremRange(byRank)),
	command.New("zremrangebyscore", 4, Write, 1, 1, 1, "RW delete", short, "sorted-set", "1.2.0", "O(log(N)) for each member.", "Remove the members between two scores", nil, zremRange(byScore)),
	command.New("zrevrange", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "1.2.0", "O(log(N)+M) for M members.", "ZRANGE in descending order", nil, zrange(byRank, true), flatPairs),
	command.New("zrevrangebylex", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.9", "O(log(N)^2+M) for M members.", "ZRANGEBYLEX in descending order", nil, zrange(byName, true)),
	command.New("zrevrangebyscore", -4, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.2.0", "O(log(N)+M) for M members.", "ZRANGEBYSCORE in descending order", nil, zrange(byScore, true), flatPairs),
	command.New("zrevrank", -3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "2.0.0", "O(log(N))", "Count the members after a member", nil, zrank(true), nullArrayWithCount, firstWithoutOptions),
	command.New("zscan", -3, ReadOnly, 1, 1, 1, "RO access", manyValues, "sorted-set", "2.8.0", "O(log(N)+M) for M members.", "Return the next members after a cursor", nil, zscan),
	command.New("zscore", 3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "sorted-set", "1.2.0", "O(log(N))", "Return the score of a member", nil, zscore),
	command.New("zunion", -3, ReadOnly|MovableKeys, 2, 0, 1, "RO access", manyValues, "sorted-set", "6.2.0", "O(N*log(N)) for N members of all sets.", "Return the union of sorted sets", nil, combineScores(draft.Union), counted, flatPairs),
	command.New("zunionstore", -4, Write|DenyOOM|MovableKeys, 3, 0, 1, "OW update, RO access", short, "sorted-set", "2.0.0", "O(N*log(N)) for N members of all sets.", "Store the union of sorted sets", nil, combineScores(draft.Union), destinationFirst),
}

// scoredBytes is the memory for a [draft.Scored].
const scoredBytes = 32

// addOptions are the options of ZADD.
type addOptions struct{ nx, xx, gt, lt, countChanged, increment bool }

// take reports whether an argument is an option, and sets it.
func (o *addOptions) take(arg []byte) bool {
	switch {
	case command.Is(arg, "NX"):
		o.nx = true
	case command.Is(arg, "XX"):
		o.xx = true
	case command.Is(arg, "GT"):
		o.gt = true
	case command.Is(arg, "LT"):
		o.lt = true
	case command.Is(arg, "CH"):
		o.countChanged = true
	case command.Is(arg, "INCR"):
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
func zadd(preset addOptions) func(*command.Call) {
	return func(c *command.Call) {
		o, i := preset, 2
		for i < len(c.Args) && o.take(c.Args[i]) {
			i++
		}
		switch left := len(c.Args) - i; {
		case left == 0 || left%2 != 0:
			c.Fail(command.ErrSyntax)
		case o.nx && o.xx:
			c.Fail("ERR XX and NX options at the same time are not compatible")
		case o.nx && (o.gt || o.lt) || o.gt && o.lt:
			c.Fail("ERR GT, LT, and/or NX options at the same time are not compatible")
		case o.increment && left > 2:
			c.Fail("ERR INCR option supports a single increment-element pair")
		case !c.Checking() && c.Budget.Hold(scoredBytes*left/2): // parsing many scores needs a budget
			members := make([]draft.Scored, 0, left/2)
			for ; i < len(c.Args); i += 2 {
				score, ok := parseDoubleAt(c, i, command.ErrNotFloat)
				if !ok {
					return
				}
				members = append(members, draft.Scored{Member: c.Args[i+1], Score: score})
			}
			if o.increment {
				incrementScore(c, o, members[0])
			} else {
				setScores(c, o, members)
			}
		}
	}
}

// incrementScore executes ZADD with INCR.
func incrementScore(c *command.Call, o addOptions, m draft.Scored) {
	z := draft.OpenSortedSet(c, c.Args[1])
	old, existed := z.Get(m.Member)
	if existed {
		m.Score += old
	}
	switch {
	case !o.allow(existed, old, m.Score):
		c.Null()
	case math.IsNaN(m.Score):
		c.Fail("ERR resulting score is not a number (NaN)")
	default:
		if !existed || m.Score != old {
			z.InPlace()
			z.Change([]draft.ScoreChange{{Scored: m, Old: old, Existed: existed, Exists: true}})
			z.Save("zincr")
		}
		replyScore(c, m.Score)
	}
}

// setScores executes ZADD without INCR. A repeated member sees its earlier change.
func setScores(c *command.Call, o addOptions, members []draft.Scored) {
	z, count := draft.OpenSortedSet(c, c.Args[1]), 0
	z.InPlace()
	if z.WantsBatch(len(members)) {
		added, moved := z.Apply(z.ScoresOf(members), o.allow)
		if o.countChanged {
			added += moved
		}
		z.Save("zadd")
		c.Number(added)
		return
	}
	changes, places := make([]draft.ScoreChange, 0, len(members)), make(map[string]int, len(members))
	for _, m := range members {
		if !c.Spend(work.Entry + len(m.Member)) {
			return
		}
		var change draft.ScoreChange
		place, repeated := places[string(m.Member)]
		if repeated {
			change = changes[place]
		} else {
			change.Old, change.Existed = z.Get(m.Member)
			change.Score, change.Exists = change.Old, change.Existed
		}
		if !o.allow(change.Exists, change.Score, m.Score) || change.Exists && change.Score == m.Score {
			continue
		}
		if !change.Exists || o.countChanged {
			count++
		}
		change.Scored, change.Exists = m, true
		if repeated {
			changes[place] = change
			continue
		}
		if len(members) > 1 {
			places[string(m.Member)] = len(changes)
		}
		changes = append(changes, change)
	}
	z.Change(changes)
	z.Save("zadd")
	c.Number(count)
}

// storeScores replaces a key by distinct members, and replies with their number.
func storeScores(c *command.Call, key []byte, members []draft.Scored, event string) {
	z := draft.SortedSet{Collection: draft.Replacement(c, key, keyspace.TypeZSet)}
	z.Fill(members)
	z.Save(event)
	c.Number(len(members))
}

// zrem implements ZREM key member ...
func zrem(c *command.Call) {
	if c.Checking() {
		return
	}
	z, seen := draft.OpenSortedSet(c, c.Args[1]), map[string]bool{}
	z.InPlace()
	if z.Hashed() && z.WantsBatch(len(c.Args)-2) {
		removed := z.RemoveAll(c.Args[2:])
		z.Save("zrem")
		c.Number(removed)
		return
	}
	var changes []draft.ScoreChange
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		member := c.Args[i]
		if old, found := z.Get(member); found && c.Spend(2*work.Entry+len(member)) && !seen[string(member)] {
			seen[string(member)] = true
			changes = append(changes, draft.ScoreChange{Scored: draft.Scored{Member: member}, Old: old, Existed: true})
		}
	}
	z.Change(changes)
	z.Save("zrem")
	c.Number(len(changes))
}

// zcard implements ZCARD key.
func zcard(c *command.Call) {
	if !c.Checking() {
		z := draft.OpenSortedSet(c, c.Args[1])
		c.Number(z.Len())
	}
}

// zscore implements ZSCORE key member and ZMSCORE key member ...
func zscore(c *command.Call) {
	if c.Checking() {
		return
	}
	z := draft.OpenSortedSet(c, c.Args[1])
	if c.Spec.Arity < 0 {
		c.Array(len(c.Args) - 2)
	}
	for i := 2; i < len(c.Args) && c.Going(); i++ {
		if score, found := z.Get(c.Args[i]); found {
			replyScore(c, score)
		} else {
			c.Null()
		}
	}
}

// zrank returns ZRANK or ZREVRANK key member [WITHSCORE].
func zrank(reverse bool) func(*command.Call) {
	return func(c *command.Call) {
		withScore := len(c.Args) == 4
		switch {
		case len(c.Args) > 4:
			c.Fail(command.WrongArguments(c.Spec.Name))
			return
		case withScore && !command.Is(c.Args[3], "WITHSCORE"):
			c.Fail(command.ErrSyntax)
			return
		case c.Checking():
			return
		}
		z := draft.OpenSortedSet(c, c.Args[1])
		score, found := z.Get(c.Args[2])
		if !found {
			c.Null()
			return
		}
		rank := z.Before(z.RankKeyOf(draft.Scored{Member: c.Args[2], Score: score}))
		if reverse {
			rank = z.Len() - 1 - rank
		}
		if !withScore {
			c.Number(rank)
			return
		}
		c.Array(2)
		c.Number(rank)
		replyScore(c, score)
	}
}

// scored appends a member, or the pair of member and score.
func scored(c *command.Call, m draft.Scored, withScore bool) {
	if !withScore {
		c.Bytes(m.Member)
		return
	}
	c.Array(2)
	c.Bytes(m.Member)
	replyScore(c, m.Score)
}

// zrandMember implements ZRANDMEMBER key [count [WITHSCORES]].
func zrandMember(c *command.Call) {
	count, withScores, ok := sampleOptions(c, "WITHSCORES")
	if !ok || c.Checking() {
		return
	}
	z := draft.OpenSortedSet(c, c.Args[1])
	n, ranks := z.Sample(z.Len(), count)
	if len(c.Args) > 2 {
		c.Array(n)
	} else if n == 0 {
		c.Null()
	}
	for rank := range ranks {
		scored(c, draft.ScoredOf(z.Entries.At(z.Entries.Len()-1-rank)), withScores) // Redis lists a whole set backwards
	}
}

// zscan implements ZSCAN key cursor [MATCH pattern] [COUNT n] [NOSCORES]. A small sorted set arrives
// in one reply.
func zscan(c *command.Call) {
	v, o, ok := beginScan(c, keyspace.TypeZSet)
	if !ok {
		return
	}
	z := draft.SortedSet{Collection: v}
	from, to, next := 0, z.Len(), uint64(0)
	if z.Hashed() {
		from, to, next = page(&z.Collection, []byte(draft.IndexPrefix), z.Len(), o)
	}
	var found [][]byte
	for _, e := range z.Forward(from, to) {
		if m := draft.ScoredOf(e); scanned(c, o, m.Member) && c.Spend(work.Score+work.Entry) && c.Budget.Hold(4*scoredBytes) {
			found = append(found, m.Member)
			if !o.bare {
				found = append(found, appendScore(c, nil, m.Score))
			}
		}
	}
	endScan(c, next, found)
}
