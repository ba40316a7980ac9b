package kv

import (
	"bytes"

	"diskv/kv/internal/keyspace"
)

// findings holds the results of the last prefetch, so that a query need not search its key again.
// The store forgets them before any change.
type findings struct {
	list []finding // in the order of the queries
	next int       // earlier queries have passed the findings before this one
}

// finding names two neighbours in a shard. The zero item stands for an end of the shard.
type finding struct {
	shard        *keyspace.ShardData // a compaction replaces it together with its items
	below, above keyspace.Item
}

// add records the point between two parts of a shard.
func (f *findings) add(d *keyspace.ShardData, lower, upper []keyspace.Item) {
	found := finding{shard: d}
	if len(lower) > 0 {
		found.below = lower[len(lower)-1]
	}
	if len(upper) > 0 {
		found.above = upper[0]
	}
	f.list = append(f.list, found)
}

func (f *findings) forget() {
	if len(f.list) > 0 {
		clear(f.list)
		f.list, f.next = f.list[:0], 0
	}
}

// get returns the item of a key in a shard, or the zero item for an absent key. known is
// false if no finding proves either.
func (f *findings) get(d *keyspace.ShardData, key []byte) (it keyspace.Item, known bool) {
	var none keyspace.Item
	for i := f.next; i < len(f.list); i++ {
		found := &f.list[i]
		if found.shard != d {
			continue
		}
		order := 1
		if found.below != none {
			order = bytes.Compare(key, found.below.Key())
		}
		switch {
		case order == 0:
			f.next = i
			return found.below, true
		case order > 0 && (found.above == none || bytes.Compare(key, found.above.Key()) < 0):
			f.next = i
			return none, true
		}
	}
	return none, false
}
