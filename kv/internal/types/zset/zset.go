package zset

import (
	"iter"
	"math"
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

var sortedSetCommands = command.Group("sorted-set", []command.Entry{
	{Name: "bzmove", Arity: -5, Flags: command.Write | command.DenyOOM | command.Blocking | command.Pops | command.Moves, Keys: moveKeys,
		Run: bzmove, Reply: command.ManyValues, Shape: command.NullArrays, Elements: keyspace.TypeZSet, Idle: command.InAnyForm, Level: release.BulkMoves,
		Syntax: "@source @destination (MIN|MAX) %timeout [COUNT:#count]",
		Since:  "8.12.0", Complexity: "O(log(N)) for each member.", Summary: "ZMOVE that waits for a member"},
	{Name: "bzmpop", Arity: -5, Flags: command.Write | command.Blocking | command.MovableKeys | command.Pops, Keys: command.Keys{First: 3, Step: 1, Use: "RW access delete"},
		Run: zmpop, Reply: command.ManyValues, Layout: command.Counted, Shape: command.NullArrays, Elements: keyspace.TypeZSet, Idle: command.InAnyForm,
		Syntax: "%timeout #numkeys @key... (MIN|MAX) [COUNT:#count]",
		Since:  "7.0.0", Complexity: "O(log(N)) for each member.", Summary: "ZMPOP that waits for a member"},
	{Name: "bzpopmax", Arity: -3, Flags: command.Write | command.FirstNoScript | command.Fast | command.Blocking | command.Pops, Keys: command.Keys{First: 1, Last: -2, Step: 1, Use: "RW access delete"},
		Run: bzpop(true), Reply: command.OneValue, Shape: command.NullArrays, Elements: keyspace.TypeZSet, Idle: command.InAnyForm,
		Syntax: "@key... %timeout", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Take the last member, or wait for one"},
	{Name: "bzpopmin", Arity: -3, Flags: command.Write | command.FirstNoScript | command.Fast | command.Blocking | command.Pops, Keys: command.Keys{First: 1, Last: -2, Step: 1, Use: "RW access delete"},
		Run: bzpop(false), Reply: command.OneValue, Shape: command.NullArrays, Elements: keyspace.TypeZSet, Idle: command.InAnyForm,
		Syntax: "@key... %timeout", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Take the first member, or wait for one"},
	{Name: "zadd", Arity: -4, Flags: command.Write | command.DenyOOM | command.Fast | command.Feeds, Keys: command.OneKey("RW update"),
		Run: zadd(addOptions{}), Elements: keyspace.TypeZSet, Idle: addsOnCondition, Keeps: command.InAnyForm,
		Syntax: "@key [NX|([XX] [GT|LT])] [CH] [INCR] (%score member)...",
		Since:  "1.2.0", Complexity: "O(log(N)) for each member.", Summary: "Set the scores of members"},
	{Name: "zcard", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: zcard,
		Syntax: "@key", Since: "1.2.0", Complexity: "O(1)", Summary: "Count the members"},
	{Name: "zcount", Arity: 4, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: zcount(byScore),
		Syntax: "@key %min %max", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Count the members between two scores"},
	{Name: "zdiff", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: combineScores(draft.Difference), Reply: command.ManyValues, Layout: command.Counted, Shape: command.FlatPairs,
		Syntax: "#numkeys @key... [WITHSCORES]",
		Since:  "6.2.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Return the difference of sorted sets"},
	{Name: "zdiffstore", Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys, Keys: command.Keys{First: 3, Step: 1, Use: "OW update, RO access"},
		Run: combineScores(draft.Difference), Layout: command.DestinationFirst,
		Syntax: "@destination #numkeys @key...",
		Since:  "6.2.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Store the difference of sorted sets"},
	{Name: "zincrby", Arity: 4, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW access update"),
		Run: zadd(addOptions{increment: true}), Keeps: command.InAnyForm,
		Syntax: "@key %increment member", Since: "1.2.0", Complexity: "O(log(N))", Summary: "Add a number to a score"},
	{Name: "zinter", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: combineScores(draft.Intersection), Reply: command.ManyValues, Layout: command.Counted, Shape: command.FlatPairs,
		Syntax: "#numkeys @key... [WEIGHTS:%weight...] [AGGREGATE:(SUM|MIN|MAX|COUNT)] [WITHSCORES]",
		Since:  "6.2.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Return the intersection of sorted sets"},
	{Name: "zintercard", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: zinterCard, Layout: command.Counted,
		Syntax: "#numkeys @key... [LIMIT:#limit]",
		Since:  "7.0.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Count the intersection of sorted sets"},
	{Name: "zinterstore", Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys, Keys: command.Keys{First: 3, Step: 1, Use: "OW update, RO access"},
		Run: combineScores(draft.Intersection), Layout: command.DestinationFirst,
		Syntax: "@destination #numkeys @key... [WEIGHTS:%weight...] [AGGREGATE:(SUM|MIN|MAX|COUNT)]",
		Since:  "2.0.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Store the intersection of sorted sets"},
	{Name: "zlexcount", Arity: 4, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: zcount(byName),
		Syntax: "@key min max", Since: "2.8.9", Complexity: "O(log(N)^2)", Summary: "Count the members between two names"},
	{Name: "zmove", Arity: -4, Flags: command.Write | command.DenyOOM | command.Pops | command.Moves, Keys: moveKeys,
		Run: zmove, Reply: command.ManyValues, Shape: command.NullArrays, Idle: command.InAnyForm, Level: release.BulkMoves,
		Syntax: "@source @destination (MIN|MAX|BYSCORE:(%score-min %score-max)) [COUNT:#count]",
		Since:  "8.12.0", Complexity: "O(log(N)) for each member.", Summary: "Move the first members, the last ones, or a range to another sorted set"},
	{Name: "zmovemember", Arity: -6, Flags: command.Write | command.DenyOOM | command.Pops | command.Moves, Keys: moveKeys,
		Run: zmoveMember, Reply: command.ManyValues, Shape: command.NullArrays, Idle: command.InAnyForm, Level: release.BulkMoves,
		Syntax: "@source @destination [NX|XX] MEMBERS:(#num-members member...)",
		Since:  "8.12.0", Complexity: "O(log(N)) for each member.", Summary: "Move named members to another sorted set"},
	{Name: "zmpop", Arity: -4, Flags: command.Write | command.MovableKeys | command.Pops, Keys: command.Keys{First: 2, Step: 1, Use: "RW access delete"},
		Run: zmpop, Reply: command.ManyValues, Layout: command.Counted, Shape: command.NullArrays, Idle: command.InAnyForm, Refund: refundZMPop,
		Syntax: "#numkeys @key... (MIN|MAX) [COUNT:#count]",
		Since:  "7.0.0", Complexity: "O(log(N)) for each member.", Summary: "Take members from the first existing sorted set"},
	{Name: "zmscore", Arity: -3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: zscore,
		Syntax: "@key member...", Since: "6.2.0", Complexity: "O(log(N)) for each member.", Summary: "Return the scores of several members"},
	{Name: "zpopmax", Arity: -2, Flags: command.Write | command.Fast | command.Pops, Keys: command.OneKey("RW access delete"),
		Run: zpop(true), Reply: command.ManyWithCount, Shape: command.FlatPairs, Idle: command.InAnyForm, Refund: refundZPop,
		Syntax: "@key [#count]", Since: "5.0.0", Complexity: "O(log(N)) for each member.", Summary: "Take the last members"},
	{Name: "zpopmin", Arity: -2, Flags: command.Write | command.Fast | command.Pops, Keys: command.OneKey("RW access delete"),
		Run: zpop(false), Reply: command.ManyWithCount, Shape: command.FlatPairs, Idle: command.InAnyForm, Refund: refundZPop,
		Syntax: "@key [#count]", Since: "5.0.0", Complexity: "O(log(N)) for each member.", Summary: "Take the first members"},
	{Name: "zrandmember", Arity: -2, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrandMember, Reply: command.ManyWithCount, Shape: command.FlatPairs,
		Syntax: "@key [#count [WITHSCORES]]", Tips: "nondeterministic_output",
		Since: "6.2.0", Complexity: "O(log(N)) for each member.", Summary: "Return random members"},
	{Name: "zrange", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byOption, false), Reply: command.ManyValues, Shape: command.FlatPairs | command.NullArrays,
		Syntax: "@key start stop [BYSCORE|BYLEX] [REV] [LIMIT:(#offset #count)] [WITHSCORES] [XX]",
		Since:  "1.2.0", Complexity: "O(log(N)+M) for M members.", Summary: "Return a range by rank, score or name"},
	{Name: "zrangebylex", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byName, false), Reply: command.ManyValues, Shape: command.NullArrays,
		Syntax: "@key min max [LIMIT:(#offset #count)] [XX]",
		Since:  "2.8.9", Complexity: "O(log(N)^2+M) for M members.", Summary: "Return the members between two names"},
	{Name: "zrangebyscore", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byScore, false), Reply: command.ManyValues, Shape: command.FlatPairs | command.NullArrays,
		Syntax: "@key %min %max [WITHSCORES] [XX] [LIMIT:(#offset #count)]",
		Since:  "1.0.5", Complexity: "O(log(N)+M) for M members.", Summary: "Return the members between two scores"},
	{Name: "zrangestore", Arity: -5, Flags: command.Write | command.DenyOOM, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "OW update, RO access"},
		Run:    zrange(byOption, false),
		Syntax: "@dst @src min max [BYSCORE|BYLEX] [REV] [LIMIT:(#offset #count)]",
		Since:  "6.2.0", Complexity: "O(log(N)) for each member.", Summary: "Store the result of ZRANGE"},
	{Name: "zrank", Arity: -3, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"),
		Run: zrank(false), Shape: command.NullArrayWithCount, OptionsLevel: release.RankWithScore,
		Syntax: "@key member [WITHSCORE]", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Count the members before a member"},
	{Name: "zrem", Arity: -3, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW delete"), Run: zrem, Idle: command.InAnyForm,
		Syntax: "@key member...", Since: "1.2.0", Complexity: "O(log(N)) for each member.", Summary: "Remove members"},
	{Name: "zremrangebylex", Arity: 4, Flags: command.Write, Keys: command.OneKey("RW delete"), Run: zremRange(byName), Idle: command.InAnyForm,
		Syntax: "@key min max", Since: "2.8.9", Complexity: "O(log(N)) for each member.", Summary: "Remove the members between two names"},
	{Name: "zremrangebyrank", Arity: 4, Flags: command.Write, Keys: command.OneKey("RW delete"), Run: zremRange(byRank), Idle: command.InAnyForm,
		Syntax: "@key #start #stop", Since: "2.0.0", Complexity: "O(log(N)) for each member.", Summary: "Remove the members between two ranks"},
	{Name: "zremrangebyscore", Arity: 4, Flags: command.Write, Keys: command.OneKey("RW delete"), Run: zremRange(byScore), Idle: command.InAnyForm,
		Syntax: "@key %min %max", Since: "1.2.0", Complexity: "O(log(N)) for each member.", Summary: "Remove the members between two scores"},
	{Name: "zrevrange", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byRank, true), Reply: command.ManyValues, Shape: command.FlatPairs | command.NullArrays,
		Syntax: "@key #start #stop [WITHSCORES] [XX]", Since: "1.2.0", Complexity: "O(log(N)+M) for M members.", Summary: "ZRANGE in descending order"},
	{Name: "zrevrangebylex", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byName, true), Reply: command.ManyValues, Shape: command.NullArrays,
		Syntax: "@key max min [LIMIT:(#offset #count)] [XX]", Since: "2.8.9", Complexity: "O(log(N)^2+M) for M members.", Summary: "ZRANGEBYLEX in descending order"},
	{Name: "zrevrangebyscore", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: zrange(byScore, true), Reply: command.ManyValues, Shape: command.FlatPairs | command.NullArrays,
		Syntax: "@key %max %min [WITHSCORES] [XX] [LIMIT:(#offset #count)]",
		Since:  "2.2.0", Complexity: "O(log(N)+M) for M members.", Summary: "ZRANGEBYSCORE in descending order"},
	{Name: "zrevrank", Arity: -3, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"),
		Run: zrank(true), Shape: command.NullArrayWithCount, OptionsLevel: release.RankWithScore,
		Syntax: "@key member [WITHSCORE]", Since: "2.0.0", Complexity: "O(log(N))", Summary: "Count the members after a member"},
	{Name: "zscan", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: zscan, Reply: command.ManyValues,
		Syntax: "@key #cursor [MATCH:/pattern] [COUNT:#count] [NOSCORES]", Tips: "nondeterministic_output",
		Since: "2.8.0", Complexity: "O(log(N)+M) for M members.", Summary: "Return the next members after a cursor"},
	{Name: "zscore", Arity: 3, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO access"), Run: zscore,
		Syntax: "@key member", Since: "1.2.0", Complexity: "O(log(N))", Summary: "Return the score of a member"},
	{Name: "zunion", Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Keys: command.Keys{First: 2, Step: 1, Use: "RO access"},
		Run: combineScores(draft.Union), Reply: command.ManyValues, Layout: command.Counted, Shape: command.FlatPairs,
		Syntax: "#numkeys @key... [WEIGHTS:%weight...] [AGGREGATE:(SUM|MIN|MAX|COUNT)] [WITHSCORES]",
		Since:  "6.2.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Return the union of sorted sets"},
	{Name: "zunionstore", Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys, Keys: command.Keys{First: 3, Step: 1, Use: "OW update, RO access"},
		Run: combineScores(draft.Union), Layout: command.DestinationFirst,
		Syntax: "@destination #numkeys @key... [WEIGHTS:%weight...] [AGGREGATE:(SUM|MIN|MAX|COUNT)]",
		Since:  "2.0.0", Complexity: "O(N*log(N)) for N members of all sets.", Summary: "Store the union of sorted sets"},
})

// scoredBytes is the memory for a [draft.Scored].
const scoredBytes = 32

const errNXAndXX = "ERR XX and NX options at the same time are not compatible"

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
		for ; i < len(c.Args); i++ {
			if !o.take(c.Args[i]) {
				break
			}
		}
		switch left := len(c.Args) - i; {
		case left == 0 || left%2 != 0:
			c.Fail(command.ErrSyntax)
		case o.nx && o.xx:
			c.Fail(errNXAndXX)
		case o.nx && (o.gt || o.lt) || o.gt && o.lt:
			c.Fail("ERR GT, LT, and/or NX options at the same time are not compatible")
		case o.increment && left > 2:
			c.Fail("ERR INCR option supports a single increment-element pair")
		case !c.Checking() && c.Budget.Hold(scoredBytes*left/2): // parsing many scores needs a budget
			members := make([]draft.Scored, 0, left/2)
			for ; i < len(c.Args); i += 2 {
				score, ok := value.ParseDoubleAt(c, i, command.ErrNotFloat)
				if !ok {
					return
				}
				members = append(members, draft.Scored{Member: c.Args[i+1], Score: score})
			}
			if o.increment {
				incrementScore(c, o, members[0])
			} else {
				setScores(c, o, members)
				c.NoteAdded(c.Args[1])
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

// setScores executes ZADD without INCR.
func setScores(c *command.Call, o addOptions, members []draft.Scored) {
	z := draft.OpenSortedSet(c, c.Args[1])
	c.Number(addAll(&z, o, members))
}

// addAll sets scores, saves the sorted set, and returns the reply of ZADD. A repeated member sees its earlier change.
func addAll(z *draft.SortedSet, o addOptions, members []draft.Scored) (count int) {
	c := z.C
	z.InPlace()
	if z.WantsBatch(len(members)) {
		added, moved := z.Apply(z.ScoresOf(members), o.allow)
		if o.countChanged {
			added += moved
		}
		z.Save("zadd")
		return added
	}
	changes := slices.Grow(make([]draft.ScoreChange, 0, 1), len(members)) // one member needs no allocation
	places := make(map[string]int, len(members))
	for _, m := range members {
		if !c.Spend(work.Entry + len(m.Member)) {
			return 0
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
	return count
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
	z := draft.OpenSortedSet(c, c.Args[1])
	c.Number(removeAll(&z, c.Args[2:]))
}

// removeAll removes members, saves the sorted set, and returns the number of those that it had.
func removeAll(z *draft.SortedSet, members [][]byte) int {
	c, seen := z.C, map[string]bool{}
	z.InPlace()
	if z.Hashed() && z.WantsBatch(len(members)) {
		removed := z.RemoveAll(members)
		z.Save("zrem")
		return removed
	}
	var changes []draft.ScoreChange
	for i := 0; i < len(members) && c.Going(); i++ {
		member := members[i]
		if old, found := z.Get(member); found && c.Spend(2*work.Entry+len(member)) && !seen[string(member)] {
			seen[string(member)] = true
			changes = append(changes, draft.ScoreChange{Scored: draft.Scored{Member: member}, Old: old, Existed: true})
		}
	}
	z.Change(changes)
	z.Save("zrem")
	return len(changes)
}

// zcard implements ZCARD key.
func zcard(c *command.Call) {
	z := draft.OpenSortedSet(c, c.Args[1])
	c.Number(z.Len())
}

// zscore implements ZSCORE key member and ZMSCORE key member ...
func zscore(c *command.Call) {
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

// replyScore appends a score to the reply.
func replyScore(c *command.Call, score float64) {
	const longest = 32
	if c.Spend(work.Score) && c.Room(longest) {
		c.Out = append(appendScore(c, append(c.Out, byte(resp.KindDouble)), score), '\r', '\n')
	}
}

// appendScore appends the text of a score. At feature level 0.1 it has up to 17 digits.
func appendScore(c *command.Call, dst []byte, score float64) []byte {
	if c.Has(release.ShortestScores) {
		return resp.AppendShortest(dst, score)
	}
	return resp.AppendDoubleText(dst, score)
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
	count, withScores, ok := value.SampleOptions(c, "WITHSCORES")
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

// zscan implements ZSCAN key cursor [MATCH pattern] [COUNT n] [NOSCORES]. A compact sorted set arrives
// in one reply.
func zscan(c *command.Call) {
	v, o, ok := value.BeginScan(c, keyspace.TypeZSet)
	if !ok {
		return
	}
	z := draft.SortedSet{Collection: v}
	var page iter.Seq2[int, seq.Entry]
	var next uint64
	if z.Hashed() {
		page, next = value.Page(&z.Collection, []byte(draft.IndexPrefix), z.Len(), o)
	} else {
		page, next = value.SmallPage(&z.Collection, compact, func(e seq.Entry) []byte { return draft.ScoredOf(e).Member }, o)
	}
	var found [][]byte
	for _, e := range page {
		if m := draft.ScoredOf(e); value.Scanned(c, o, m.Member) && c.Spend(work.Score+work.Entry) && c.Budget.Hold(4*scoredBytes) {
			found = append(found, m.Member)
			if !o.Bare {
				found = append(found, appendScore(c, nil, m.Score))
			}
		}
	}
	value.EndScan(c, next, found)
}

// addsOnCondition reports whether a ZADD has the option NX, GT, LT or CH. Without them, a reply of 0 usually means a new score.
func addsOnCondition(args [][]byte) bool {
	for _, option := range args[min(2, len(args)):] {
		if !command.Is(option, "XX") {
			return command.Is(option, "NX") || command.Is(option, "GT") || command.Is(option, "LT") || command.Is(option, "CH")
		}
	}
	return false
}
