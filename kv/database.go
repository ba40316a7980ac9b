package kv

import (
	"github.com/google/btree"

	"diskv/internal/piece"
	"diskv/shard"
)

// Numbers of databases in a plain group. They belong to the log format. A sharded
// group has only database 0.
const (
	DefaultDatabases = 16
	MaxDatabases     = 64 // FLUSHALL empties that many within its budget
)

// database is a numbered set of keys. FLUSHDB and SWAPDB replace its content. The
// history that WATCH needs stays with the number.
type database struct {
	probe *piece.Probe // scratch memory for look-ups
	*content
	removed *removals
	swapped uint64 // slot of the last SWAPDB; 0: never
	number  uint8
}

// content holds the keys of a database.
type content struct {
	deadlines     *btree.BTreeG[shardDeadline]
	keys, expires int
	shards        shardArray
}

// All unused databases share these two, which never change.
var (
	noContent  = newContent()
	noRemovals = new(removals)
)

func newContent() *content { return &content{deadlines: btree.NewG(degree, shardDeadlineLess)} }

// allocate gives the database a content that may change, and returns the database.
func (db *database) allocate() *database {
	if db.content == noContent {
		db.content = newContent()
	}
	return db
}

// lastChange returns the slot since which the database has had an item.
func (db *database) lastChange(it item) uint64 { return max(it.changed(), db.swapped) }

// count adds to the numbers of keys, and of keys with an expiry.
func (s *Store) count(db *database, keys, expires int) {
	db.keys += keys
	db.expires += expires
	s.keys += keys
	s.expires += expires
}

// firstDeadline returns the shard with the next key to expire, and its database. The
// database is nil if no key has an expiry.
func (s *Store) firstDeadline() (in *database, first shardDeadline) {
	for i, left := 0, s.expires; left > 0; i++ {
		db := &s.dbs[i]
		left -= db.expires
		if next, ok := db.deadlines.Min(); ok && (in == nil || next.at < first.at) {
			in, first = db, next
		}
	}
	return in, first
}

// vacated is the state before [Store.vacate], with the totals of the store.
type vacated struct {
	db            database
	keys, expires int
	bytes         int64
}

// vacate takes the content out of a database, and returns it with the size of its items.
// The totals of the store still include it. The time does not depend on the number of keys.
func (s *Store) vacate(db *database) (old *content, bytes int64) {
	s.note(change{db: db, vacated: &vacated{*db, s.keys, s.expires, s.bytes}})
	s.noteEffect(uint64(db.keys)<<8 | uint64(db.number))
	old, db.content = db.content, noContent
	if old.keys == 0 {
		return old, 0
	}
	db.removed = new(*db.removed) // the journal keeps the original
	for id, d := range &old.shards {
		if d != nil && d.items.Len() > 0 {
			bytes += d.bytes
			s.noteRemoved(db, shard.ID(id))
		}
	}
	return old, bytes
}

// DatabaseSize describes a database that has keys. The numbers include expired keys
// that are not removed yet.
type DatabaseSize struct{ Number, Keys, Expires int }

// Databases returns the databases that have keys, by number.
func (s *Store) Databases() (used []DatabaseSize) {
	for i, db := range &s.dbs {
		if db.keys > 0 {
			used = append(used, DatabaseSize{i, db.keys, db.expires})
		}
	}
	return used
}
