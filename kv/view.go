package kv

import "diskv/shard"

// databaseView is a database at one moment. Any goroutine may read it, because it has none
// of the store's scratch memory, and the store clones a shard before it changes it.
type databaseView struct {
	shards  shardArray
	removed removals
	swapped uint64
	number  uint8
}

// views returns the databases that have keys, removals or a swap. The caller must have
// begun a new generation.
func (s *Store) views() (used []*databaseView) {
	for i := range s.dbs {
		if db := &s.dbs[i]; db.keys > 0 || db.swapped != 0 || db.removed != noRemovals && *db.removed != *noRemovals {
			used = append(used, &databaseView{shards: db.shards, removed: *db.removed, swapped: db.swapped, number: db.number})
		}
	}
	return used
}

// get returns the item of a key, even if it has expired.
func (v *databaseView) get(key []byte) (item, bool) {
	d := v.shards[shard.Of(key)]
	if d == nil {
		return item{}, false
	}
	return d.items.Get(at(key))
}
