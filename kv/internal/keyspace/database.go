package keyspace

import (
	"diskv/internal/ordered"
	"diskv/shard"
)

// Numbers of databases in a plain group. They belong to the log format. A sharded
// group has only database 0.
const (
	DefaultDatabases = 16
	MaxDatabases     = 64 // FLUSHALL empties that many within its budget
)

// Database is a numbered set of keys. FLUSHDB and SWAPDB replace its content. The
// history that WATCH needs stays with the number.
type Database struct {
	*content
	Loader  Loader
	Removed *Removals
	Swapped uint64 // slot of the last SWAPDB; 0: never
	Number  uint8
}

// content holds the keys of a database.
type content struct {
	Deadlines     ordered.Tree[ShardDeadline]
	Keys, Expires int
	Dated         int // hashes in which some fields expire
	Shards        ShardArray
	rows          [Rows]int // keys; see [Space.CountIn]
}

// All unused databases share these two, which never change.
var (
	NoContent  = newContent()
	NoRemovals = new(Removals)
)

func newContent() *content { return &content{Deadlines: ordered.New(Degree, shardDeadlineLess)} }

// Allocate gives the database a content that may change, and returns the database.
func (db *Database) Allocate() *Database {
	if db.content == NoContent {
		db.content = newContent()
	}
	return db
}

// LastChange returns the slot since which the database has had an item.
func (db *Database) LastChange(it Item) uint64 { return max(it.Changed(), db.Swapped) }

// Count adds to the numbers of keys, and of keys with an expiry.
func (s *Space) Count(db *Database, keys, expires int) {
	db.Keys += keys
	db.Expires += expires
	s.Keys += keys
	s.Expires += expires
}

// FirstDeadline returns the shard with the next key or field to expire, and its database. The
// database is nil if nothing expires.
func (s *Space) FirstDeadline() (in *Database, first ShardDeadline) {
	for i, left := 0, s.Expires+s.Dated; left > 0; i++ {
		db := &s.DBs[i]
		left -= db.Expires + db.Dated
		if next, ok := ordered.Of(db.Deadlines).Min(); ok && (in == nil || next.At < first.At) {
			in, first = db, next
		}
	}
	return in, first
}

// vacated is the state before [Space.Vacate], with the totals of the space.
type vacated struct {
	db                   Database
	keys, expires, dated int
	bytes                int64
	spillable            Spillable
}

// Vacate takes the content out of a database, and returns it with the size of its items.
// The totals of the space still include it. The time does not depend on the number of keys.
func (s *Space) Vacate(db *Database) (old *content, bytes int64) {
	s.recordVacated(db)
	s.AddEffect(uint64(db.Keys)<<8 | uint64(db.Number))
	for _, w := range s.watchers {
		w.Vacated()
	}
	old, db.content = db.content, NoContent
	if old.Keys == 0 {
		return old, 0
	}
	s.buryAll(db, old)
	db.Removed = new(*db.Removed) // the journal keeps the original
	for id, d := range old.Occupied(0, shard.Count-1) {
		bytes += d.Bytes
		s.SetRemoved(db, id, s.Slot)
	}
	return old, bytes
}

// Flush removes all keys of a database. The time does not depend on their number.
func (s *Space) Flush(db *Database) {
	old, bytes := s.Vacate(db)
	s.LastChange().Loss = Loss{Keys: int64(old.Keys), Bytes: bytes}
	s.Keys -= old.Keys
	s.Expires -= old.Expires
	s.Dated -= old.Dated
	for _, d := range old.Occupied(0, shard.Count-1) {
		s.Discount(d)
	}
}

// ForgetOtherDatabases leaves the space as if it had always had only database 0. The others must
// have no keys. It drops history that WATCH needs, and cannot be undone.
func (s *Space) ForgetOtherDatabases() {
	s.DBs[0].Swapped = 0
	for i := range s.DBs[1:] {
		db := &s.DBs[1+i]
		if db.Removed != NoRemovals {
			for id := range shard.ID(shard.Count) {
				s.SetRemoved(db, id, 0)
			}
		}
		db.content = NoContent
		db.Removed = NoRemovals
		db.Swapped = 0
	}
}

// Swap exchanges the keys of two databases.
func (s *Space) Swap(a, b *Database) {
	first, _ := s.Vacate(a)
	second, _ := s.Vacate(b)
	a.content, b.content = second, first
	a.Swapped, b.Swapped = s.Slot, s.Slot
}

// TakeOver replaces all keys by those of another space, which is useless afterwards. The time does
// not depend on the number of keys. For the journal and for WATCH, each database loses its keys as in a
// flush, and gets the new ones as in a swap.
func (s *Space) TakeOver(from *Space) {
	s.Generation = max(s.Generation, from.Generation) + 1 // views of either space may share any shard
	s.Due = min(s.Due, from.Due)
	for i := range s.DBs {
		db, next := &s.DBs[i], from.DBs[i].content
		if db.Keys == 0 && next.Keys == 0 {
			continue
		}
		s.Flush(db)
		db.content, db.Swapped = next, s.Slot
		s.Keys += next.Keys
		s.Expires += next.Expires
		s.Dated += next.Dated
		for _, d := range next.Occupied(0, shard.Count-1) {
			s.Bytes += d.Bytes
			s.Spillable.Add(d.Spillable)
		}
	}
}
