package kv

import (
	"bytes"
	"io"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/replication"
	"diskv/shard"
)

// Sandbox is a private store in which a tool executes the commands of another server. Its time
// stands still, and as in a group that follows a source, nothing expires.
type Sandbox struct {
	store *Store
	empty int64 // the memory without data
}

// NewSandbox returns an empty sandbox at a time in Unix ms.
func NewSandbox(now int64) *Sandbox {
	s := New()
	s.RaiseLevel(release.Current)
	s.Begin(1, now*nanosPerMilli)
	s.replicaOf.State.Follow("sandbox")
	return &Sandbox{store: s, empty: s.Memory()}
}

// Do executes a command in a database. It keeps none of the arguments.
func (b *Sandbox) Do(db int, args [][]byte) error {
	if db >= MaxDatabases {
		return replication.Refusal(args, command.ErrDBIndex)
	}
	s := b.store
	s.LimitMemory(0)
	s.Begin(s.Slot()+1, s.logTime)
	return replication.Execute(&sourceTarget{store: s}, s.stepFacts(), uint8(db), args)
}

// Emptied returns a new sandbox with the same time and the same indexes. Its memory leaves out their definitions.
func (b *Sandbox) Emptied() *Sandbox {
	next := NewSandbox(b.store.now())
	for _, d := range b.store.indexes.Present().Definitions() {
		_ = next.Do(d.DB, d.Commands()[0]) // this sandbox has accepted it
	}
	next.empty = next.store.Memory()
	return next
}

// DropShards deletes the keys of a range of shards, in all databases.
func (b *Sandbox) DropShards(first, last shard.ID) {
	for number := range b.store.space.DBs {
		db := &b.store.space.DBs[number]
		for id := first; id <= last && db.Keys > 0; id++ {
			var keys [][]byte
			if d := db.Shards[id]; d != nil {
				d.Items.Ascend(func(it keyspace.Item) bool {
					keys = append(keys, bytes.Clone(it.Key()))
					return true
				})
			}
			for _, key := range keys {
				_ = b.Do(number, [][]byte{[]byte("DEL"), key}) // cannot fail for a key that exists
			}
		}
	}
}

// Memory returns the used_memory that the data would add to a group.
func (b *Sandbox) Memory() int64 { return b.store.Memory() - b.empty }

// WriteTo writes the data as an RDB file, with the keys and fields whose dates have passed.
func (b *Sandbox) WriteTo(w io.Writer) (int64, error) {
	file, err := b.store.Image().RDB(RDBOptions{Dialect: rdb.Valkey9, ForDiskv: true})
	if err != nil {
		return 0, err
	}
	return file.WriteTo(w)
}
