package inspect

import (
	"diskv/internal/data/stream"
	"diskv/internal/state/census"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// DescribeKey describes a key for an operator, under the given name. It reads no value from the disk, and is no access to the key.
// No command may be running.
func DescribeKey(space *keyspace.Space, db int, name []byte) census.Key {
	k := census.Key{DB: db}
	if it, exists := lookUp(space, db, name); exists {
		describeItem(&k, it)
	}
	k.Name = name
	return k
}

func lookUp(space *keyspace.Space, db int, name []byte) (_ keyspace.Item, exists bool) {
	if db >= len(space.DBs) || space.DBs[db].Keys == 0 {
		return keyspace.Item{}, false
	}
	d := space.DBs[db].Shards[shard.Of(name)]
	if d == nil {
		return keyspace.Item{}, false
	}
	return d.Lookup(name)
}

// describeItem fills in all but the database.
func describeItem(k *census.Key, it keyspace.Item) {
	kind := it.Kind()
	*k = census.Key{DB: k.DB, Name: it.Key(), Type: kind.String(), Memory: it.Memory(), Expires: it.Expiry() != 0, Changed: it.Changed()}
	k.Queue = kind == keyspace.TypeList || kind == keyspace.TypeZSet || kind == keyspace.TypeStream
	if it.Cold() {
		k.Disk = int64(it.ValueLen())
		k.Memory += keyspace.StubMemory - k.Disk
		return
	}
	if !k.Queue {
		return
	}
	k.Counted = true
	if it.IsSealed() {
		blocks := it.Spillable()
		k.Sealed = blocks.BlockBytes
		k.Disk = blocks.Cold
		k.Memory -= k.Disk
		k.Length = int64(it.Count())
		k.Backlog = k.Length
		return
	}
	entries := it.Entries()
	switch kind {
	case keyspace.TypeStream:
		k.Length, k.Backlog = stream.Backlog(&entries)
		return
	case keyspace.TypeZSet:
		k.Length = int64(entries.Len() - draft.FirstRank(&entries))
	default:
		k.Length = int64(entries.Len())
	}
	k.Backlog = k.Length
}
