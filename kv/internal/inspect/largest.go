package inspect

import (
	"slices"

	"diskv/internal/state/census"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// KeySize describes a key for an operator.
type KeySize struct {
	DB    int
	Key   string
	Type  string
	Bytes int64 // as in MEMORY USAGE
}

// KeySearch finds the largest keys in steps, between which the store may change. It holds no view
// and no item, so writes cost the same meanwhile. Like SCAN, it meets each key that exists throughout.
type KeySearch struct {
	Wanted  int       // number of keys; above 0
	Largest []KeySize // so far, the largest first
	// Census gets each key, unless it is nil. It is not meant for embedding.
	Census *census.Census

	db    int
	shard shard.ID
	next  []byte // first key of the shard that the search has not met
}

// SearchKeys continues a search for so many keys and shards, and reports whether it has ended. No
// command may be running.
func SearchKeys(space *keyspace.Space, k *KeySearch, effort int) (ended bool) {
	for ; k.db < len(space.DBs); k.db, k.shard, k.next = k.db+1, 0, nil {
		for db := &space.DBs[k.db]; db.Keys > 0 && k.shard < shard.Count; k.shard, k.next = k.shard+1, nil {
			d := db.Shards[k.shard]
			if d == nil {
				continue
			}
			effort--
			if effort < 0 {
				return false
			}
			if k.Census == nil && !k.mayImprove(d) {
				continue
			}
			if !k.searchShard(d, &effort) {
				return false
			}
		}
	}
	return true
}

// qualifies reports whether a key of this size is among the largest so far.
func (k *KeySearch) qualifies(bytes int64) bool {
	return len(k.Largest) < k.Wanted || bytes > k.Largest[k.Wanted-1].Bytes
}

// mayImprove reports whether all keys and values of a shard together would qualify.
func (k *KeySearch) mayImprove(d *keyspace.ShardData) bool {
	return k.qualifies(d.Bytes - int64(d.Items.Len())*keyspace.EntryOverhead + keyspace.ItemMemory + 2*keyspace.DeadlineMemory)
}

// searchShard meets at least one key, and reports whether it has reached the end of the shard.
func (k *KeySearch) searchShard(d *keyspace.ShardData, effort *int) (ended bool) {
	ended = true
	described := census.Key{DB: k.db}
	d.Items.AscendGreaterOrEqual(keyspace.At(k.next), func(it keyspace.Item) bool {
		if *effort < 0 {
			k.next, ended = slices.Clone(it.Key()), false
			return false
		}
		*effort--
		if bytes := it.Memory(); k.qualifies(bytes) {
			k.add(it, bytes)
		}
		if k.Census != nil {
			describeItem(&described, it)
			k.Census.Add(&described)
		}
		return true
	})
	return ended
}

func (k *KeySearch) add(it keyspace.Item, bytes int64) {
	at := 0
	for at < len(k.Largest) && k.Largest[at].Bytes >= bytes {
		at++
	}
	k.Largest = slices.Insert(k.Largest, at, KeySize{DB: k.db, Key: string(it.Key()), Type: it.Kind().String(), Bytes: bytes})
	k.Largest = k.Largest[:min(len(k.Largest), k.Wanted)]
}
