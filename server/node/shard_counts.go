package node

import (
	"weak"

	"diskv/kv"
	"diskv/shard"
)

// shardCounts has the number of shards in each state. A count visits all 16,384 shards on the event loop, and would be
// most of the work of each [Node.Status]. So it is repeated only after a change.
type shardCounts struct {
	store   weak.Pointer[kv.Store] // a replaced store must not stay in memory
	version uint64

	served, leaving, awaited int // served includes leaving
}

func (c *shardCounts) update(store *kv.Store) {
	if c.store.Value() == store && c.version == store.Shards().Version() {
		return
	}
	*c = shardCounts{store: weak.Make(store), version: store.Shards().Version()}
	for id := range shard.ID(shard.Count) {
		switch store.Shards().ShardState(id) {
		case kv.Served:
			c.served++
		case kv.Leaving:
			c.served++
			c.leaving++
		case kv.Awaited:
			c.awaited++
		case kv.Held, kv.Elsewhere:
		}
	}
}
