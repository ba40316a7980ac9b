// Package keyspace holds the keys of a group.
//
// Snapshots, full copies and long reads need the keys of one moment while writes go on, and a process with
// threads cannot fork as Redis does. So each shard is a copy-on-write B-tree. A [Space] takes changes and keeps a
// journal to undo them. A [View] shares its trees and never changes, so any goroutine may read it.
//
// A migration freezes, installs or drops a shard by moving the pointer to its tree. An item of a tree is one pointer to a packed
// key and value. To save CPU time, lookups read the nodes directly (package btreenode), and an edit reuses the leaves that nobody
// else can see. A shard that is one node also keeps a tag for each key, which is one byte of a hash. That saves most cache misses
// of a lookup, for up to about four million keys in a database.
//
// Go never moves an object, so old values can pin the pages of a size that no new value has. When the server notices such gaps
// after a collection, the space counts its objects by page. It then replaces those in sparse pages by copies, in short steps
// between commands (defrag.go).
package keyspace

import (
	"math"

	"diskv/internal/data/piece"
	"diskv/internal/ordered"
	"diskv/kv/internal/work"
)

// Space holds the keys of all databases. Only one goroutine at a time may use it. Other
// goroutines read a [View].
type Space struct {
	DBs     [MaxDatabases]Database
	Keys    int   // in all databases
	Expires int   // keys with an expiry
	Dated   int   // hashes in which some fields expire
	Bytes   int64 // total size of the items and removals, and of the records that the owner adds
	Due     int64 // ms: nothing expires before it

	Spillable Spillable // of the same items as Bytes
	Values    Values    // nil: no item is ever cold

	DatesSet int // dates that commands have given to fields; only its growth matters

	Slot    uint64 // of the present batch
	Effects uint64 // digest of the changes of the batch
	Journal Journal
	Budget  *work.Budget // of the present command; it holds the memory of the journal

	Tombstones Tombstones
	watchers   []Watcher
	keepsValue bool // the present change only sets an expiry

	Generation uint64 // increases with every view
	empty      empty
	probe      piece.Probe // scratch memory for removals
}

// NewSpace returns a space without keys.
func NewSpace() Space {
	s := Space{Due: math.MaxInt64, Budget: new(work.Budget), empty: newEmpty()}
	for i := range s.DBs {
		s.DBs[i] = Database{content: NoContent, Removed: NoRemovals, Number: uint8(i)}
	}
	return s
}

// Account adds the growth of records that the owner keeps beside the keys, and their first deadline in ms.
func (s *Space) Account(grown, due int64) { s.Bytes, s.Due = s.Bytes+grown, min(s.Due, due) }

// ResetDue sets Due to the first deadline of a key or field, or to that of the owner's records.
func (s *Space) ResetDue(others int64) { s.Due = s.FirstDue(others) }

// FirstDue returns the value that ResetDue would set.
func (s *Space) FirstDue(others int64) int64 {
	if db, first := s.FirstDeadline(); db != nil {
		return min(first.At, others)
	}
	return others
}

// View holds the keys of a [Space] at one moment. Any goroutine may read it, because the space
// clones a shard before it changes it.
type View struct {
	dbs   [MaxDatabases]Database
	Files Files
}

// View returns the present keys. It takes some microseconds for each used database,
// whatever its size.
func (s *Space) View() *View {
	s.Generation++
	v := &View{s.DBs, s.Files()}
	for i := range v.dbs {
		db := &v.dbs[i]
		db.Loader = v.Files
		if db.content != NoContent {
			db.content = new(*db.content)
			db.Deadlines = ordered.Clone(db.Deadlines)
		}
		if db.Removed != NoRemovals {
			db.Removed = new(*db.Removed)
		}
	}
	return v
}

// Open returns all databases.
func (v *View) Open() *[MaxDatabases]Database { return &v.dbs }

// Used returns the databases that have keys, removals or a swap.
func (v *View) Used() (used []*Database) {
	for i := range v.dbs {
		if db := &v.dbs[i]; db.Keys > 0 || db.Swapped != 0 || db.Removed != NoRemovals && *db.Removed != *NoRemovals {
			used = append(used, db)
		}
	}
	return used
}
