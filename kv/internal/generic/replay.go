package generic

import (
	"math"

	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// dumpWhole is DUMP in a log below [release.Batches], whose prices and bytes a replay must repeat. That level
// has exactly the types of [export].
func dumpWhole(c *command.Call, it keyspace.Item) {
	if !c.Spend(2*work.Step*it.Count() + 2*it.ValueLen() + rdb.ChecksumWork(it.ValueLen())) {
		return
	}
	if v := export(c, it); c.Going() {
		c.Bytes(v.Encode())
	}
}

// export returns the value of an item at feature level 0.1. It is incomplete if the budget is overdrawn.
func export(c *command.Call, it keyspace.Item) (v rdb.Value) {
	if it.Kind() == keyspace.TypeString {
		return rdb.Value{Kind: rdb.KindString, Strings: [][]byte{it.Value()}}
	}
	switch all := draft.Of(c, it); it.Kind() {
	case keyspace.TypeList:
		v.Kind, v.Strings = rdb.KindList, make([][]byte, 0, all.Len())
		for _, e := range all.Forward(0, all.Len()) {
			v.Strings = append(v.Strings, e.Key)
		}
	case keyspace.TypeSet:
		v.Kind, v.Strings = rdb.KindSet, make([][]byte, 0, all.Len())
		for member := range (&draft.Dictionary{Collection: all}).All() {
			v.Strings = append(v.Strings, member)
		}
	case keyspace.TypeHash:
		v.Kind, v.Strings = rdb.KindHash, make([][]byte, 0, 2*all.Len())
		for field, value := range (&draft.Dictionary{Collection: all}).All() {
			v.Strings = append(v.Strings, field, value)
		}
	case keyspace.TypeZSet:
		z := draft.SortedSet{Collection: all}
		v.Kind, v.Strings, v.Scores = rdb.KindZSet, make([][]byte, 0, z.Len()), make([]float64, 0, z.Len())
		for m := range z.Ranks(0, z.Len(), true) { // Redis inserts fastest in this order
			v.Strings, v.Scores = append(v.Strings, m.Member), append(v.Scores, m.Score)
		}
	case keyspace.TypeStream:
		if c.Spend(work.Row * all.Len()) {
			v.Kind, v.Stream = rdb.KindStream, stream.Read(&all.Entries)
			for _, e := range v.Stream.Entries {
				c.Spend(work.Step * e.Fields.Len())
			}
		}
	default:
		panic("generic: feature level 0.1 has no type " + it.Kind().String())
	}
	return v
}

// sharedReferences is OBJECT REFCOUNT in Redis 7.0, which keeps each small number once for all keys.
func sharedReferences(it keyspace.Item) int64 {
	const sharedNumbers = 10_000
	if n, number := resp.ParseInt(it.Flat()); it.Kind() == keyspace.TypeString && number && n >= 0 && n < sharedNumbers {
		return math.MaxInt32
	}
	return 1
}
