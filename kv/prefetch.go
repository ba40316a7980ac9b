package kv

import (
	"encoding/binary"

	"diskv/internal/origin"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// prefetch holds the buffers that [Store.Prefetch] reuses.
type prefetch struct {
	places []**keyspace.ShardData
	shards []*keyspace.ShardData
	sum    int64 // keeps the compiler from removing the loads
}

// smallShard is the largest number of keys of a shard that Prefetch reads
// completely. Of a larger shard it reads only the first key, which loads the
// root of the tree.
const smallShard = 16

// Prefetch prefetches the memory that the next commands need. It changes
// nothing.
//
// Among many keys, a command waits for memory at every step towards its key.
// Prefetch takes each step for all commands in one short loop, so that the
// processor loads their memory in parallel. A few dozen commands work best.
// They may be malformed.
func (s *Store) Prefetch(commands [][]byte) {
	a := &s.prefetch
	a.places, a.shards = a.places[:0], a.shards[:0]
	for _, c := range commands {
		_, c, _ = origin.Cut(c)
		if db, key, ok := likelyKey(c); ok {
			a.places = append(a.places, &s.space.DBs[db].Shards[shard.Of(key)])
		}
	}
	for _, place := range a.places {
		if d := *place; d != nil {
			a.shards = append(a.shards, d)
		}
	}
	sum := int64(0)
	for _, d := range a.shards {
		sum += d.Bytes
	}
	for _, d := range a.shards {
		first, _ := d.Items.Min()
		if first != (keyspace.Item{}) {
			sum++
		}
	}
	compared := func(it keyspace.Item) bool {
		sum += int64(it.Kind())
		return true
	}
	for _, d := range a.shards {
		if d.Items.Len() <= smallShard {
			d.Items.Ascend(compared)
		}
	}
	a.sum = sum
	clear(a.places)
	clear(a.shards) // the store may drop or clone these shards
}

// likelyKey returns the database and the first argument of an encoded command. For
// most commands that is the first key.
func likelyKey(command []byte) (db uint8, key []byte, ok bool) {
	if len(command) < commandHead || command[0] != commandVersion && command[0] != rightsVersion {
		return 0, nil, false
	}
	rest := command[commandHead:]
	if command[1]&commandDatabase != 0 && len(rest) >= commandDatabaseBytes {
		db, rest = rest[0]%MaxDatabases, rest[commandDatabaseBytes:]
	}
	if command[1]&commandSession != 0 {
		if len(rest) < commandSessionBytes {
			return 0, nil, false
		}
		rest = rest[commandSessionBytes:]
	}
	if command[1]&commandUser != 0 {
		_, rest, _ = cutField(rest)
	}
	skip := 4 // the number of arguments
	if command[0] == rightsVersion {
		skip += commandRightsBytes
	}
	_, rest, _ = cutField(rest[min(skip, len(rest)):]) // the name
	key, _, ok = cutField(rest)
	return db, key, ok
}

// cutField splits off bytes with a length of 4 bytes before them. After a fault, rest is empty.
func cutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end], b[end:], true
}
