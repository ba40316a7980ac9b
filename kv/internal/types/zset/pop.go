package zset

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// take removes up to count members from one end, and saves the sorted set. It appends an
// array of pairs, or only the members and scores.
func take(z *draft.SortedSet, last bool, count int64, asArray bool) {
	from, to := value.Window{Count: count}.Narrow(0, z.Len(), last)
	if asArray {
		z.C.Array(to - from)
	}
	for m := range z.Ranks(from, to, last) {
		if asArray {
			z.C.Array(2)
		}
		z.C.Bytes(m.Member)
		replyScore(z.C, m.Score)
	}
	z.InPlace()
	z.RemoveRanks(from, to)
	z.Save(popEvent(last))
}

func popEvent(last bool) string {
	if last {
		return "zpopmax"
	}
	return "zpopmin"
}

var (
	refundZPop  = command.RefundTo(command.Source{Type: keyspace.TypeZSet})
	refundZMPop = command.RefundTo(command.Source{Type: keyspace.TypeZSet, KeyInReply: true})
)

// zpop returns ZPOPMIN or ZPOPMAX key [count].
func zpop(last bool) func(*command.Call) {
	return func(c *command.Call) {
		count, ok := c.OptionalCount()
		if !ok || c.Checking() {
			return
		}
		z, withCount := draft.OpenSortedSet(c, c.Args[1]), len(c.Args) > 2
		if !withCount {
			c.Array(2 * min(z.Len(), 1))
		}
		take(&z, last, count, withCount)
	}
}

// bzpop returns BZPOPMIN or BZPOPMAX key ... timeout.
func bzpop(last bool) func(*command.Call) {
	return func(c *command.Call) {
		end := len(c.Args) - 1
		if !value.ParseTimeout(c, end) || c.Checking() {
			return
		}
		if v, ok := value.FirstFilled(c, c.Args[1:end], keyspace.TypeZSet); ok {
			z := draft.SortedSet{Collection: v}
			c.Array(3)
			c.Bytes(z.Key)
			take(&z, last, 1, false)
		}
	}
}

// zmpop implements ZMPOP and BZMPOP [timeout] numkeys key ... MIN|MAX [COUNT n].
func zmpop(c *command.Call) {
	keys, last, count, ok := value.MultiPop(c, "MIN", "MAX")
	if !ok || c.Checking() {
		return
	}
	if v, ok := value.FirstFilled(c, keys, keyspace.TypeZSet); ok {
		z := draft.SortedSet{Collection: v}
		c.Array(2)
		c.Bytes(z.Key)
		take(&z, last, count, true)
	}
}
