package kv

import (
	"bytes"

	"github.com/google/btree"

	"diskv/internal/piece"
	"diskv/shard"
)

// shardData holds the keys of one shard. Each shard has a tree of its own, so
// the store freezes, installs and drops it in constant time, whatever its size.
//
// Images share a shardData. The store changes it only if it has the store's
// generation, and otherwise changes a clone. Of the fields, an image reads only
// items and bytes.
//
// A look-up needs several fields on its way to the first node of the tree. They
// share one cache line, because among many keys most of a command is waiting
// for memory.
type shardData struct {
	items      btree.BTreeG[item]
	deadlines  *btree.BTreeG[deadline] // of the items with an expiry
	bytes      int64                   // total size of the items
	earliest   int64                   // ms: the first of deadlines, as in the database's index; 0: not in the index
	generation uint64
}

// shardArray holds the data of every shard; nil means empty.
type shardArray [shard.Count]*shardData

// ascend calls visit with items in the order of (shard, key), starting at a key
// of a shard, until visit returns false.
func (a *shardArray) ascend(from shard.ID, key []byte, visit func(id shard.ID, it item) bool) {
	start, lowest := at(key), at(nil)
	for id := from; id < shard.Count; id++ {
		if d := a[id]; d != nil {
			more := true
			d.items.AscendGreaterOrEqual(start, func(it item) bool {
				more = visit(id, it)
				return more
			})
			if !more {
				return
			}
		}
		start = lowest
	}
}

// removals holds a slot for every shard: of the last removal of a key, or of
// the installation of the shard. 0 means never.
type removals [shard.Count]uint64

// ascendPrefix calls visit with the items whose keys have a prefix, in the
// order of (shard, key), until visit returns false. It covers the shards from
// first to last.
func (a *shardArray) ascendPrefix(first, last shard.ID, prefix []byte, visit func(it item) bool) {
	more, start := true, at(prefix)
	for id := first; more && id <= last; id++ {
		if a[id] == nil {
			continue
		}
		a[id].items.AscendGreaterOrEqual(start, func(it item) bool {
			if !bytes.HasPrefix(it.key(), prefix) {
				return false
			}
			more = visit(it)
			return more
		})
	}
}

// shardDeadline is the time at which the first key of a shard expires.
type shardDeadline struct {
	at    int64 // ms of log time
	shard shard.ID
}

func shardDeadlineLess(a, b shardDeadline) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.shard < b.shard
}

// empty holds the empty trees of which all other trees are copies. The copies
// share one free list of nodes, because separate ones would be larger than most
// trees. They also share the mark by which a tree recognises its own nodes.
// That is safe: only Clone makes two trees share nodes, and it gives both new
// marks.
type empty struct {
	items     btree.BTreeG[item]
	deadlines btree.BTreeG[deadline]
}

func newEmpty() empty {
	return empty{items: *btree.NewG(degree, itemLess), deadlines: *btree.NewG(degree, deadlineLess)}
}

// newShard returns an empty shard that the store may change.
func (s *Store) newShard() *shardData {
	deadlines := s.empty.deadlines
	return &shardData{items: s.empty.items, deadlines: &deadlines, generation: s.generation}
}

// mutable returns a shard for a change. The first change after an image costs a
// clone, which copies only changed nodes.
func (s *Store) mutable(db *database, id shard.ID) *shardData {
	d := db.shards[id]
	if d == nil {
		db.allocate()
		d = s.newShard()
	}
	d = s.own(d)
	db.shards[id] = d
	return d
}

// own returns d, or a clone of it if images share it. The store must not use d
// any more then.
func (s *Store) own(d *shardData) *shardData {
	if d.generation == s.generation {
		return d
	}
	clone := *d
	clone.items = *d.items.Clone()
	clone.generation = s.generation
	d.deadlines = nil // they belong to the clone: no image reads them
	return &clone
}

// get returns the item of a key, even if it has expired.
func (db *database) get(id shard.ID, key []byte) (item, bool) {
	d := db.shards[id]
	if d == nil {
		return item{}, false
	}
	return d.items.Get(db.at(key))
}

// put stores an item as changed now, and replaces the previous item of its key.
func (s *Store) put(db *database, id shard.ID, it item) {
	it = it.changedAt(s.slot)
	s.noteChange(db, it, 0)
	old, existed := s.replace(db, id, it)
	if !existed {
		old = it
	}
	s.note(change{db: db, before: old, existed: existed, shard: id, removed: db.removed[id], loss: lossOfPut(old, it, existed)})
}

// replace stores an item and returns the previous item of its key.
func (s *Store) replace(db *database, id shard.ID, it item) (old item, existed bool) {
	d := s.mutable(db, id)
	before := d.bytes
	old, existed = d.put(it)
	s.bytes += d.bytes - before
	if !existed {
		s.count(db, 1, 0)
	}
	if existed && old.expiry() != 0 {
		s.count(db, 0, -1)
	}
	if it.expiry() != 0 {
		s.count(db, 0, 1)
		s.due = min(s.due, it.expiry())
	}
	if old.expiry() != it.expiry() {
		db.index(id, d)
	}
	return old, existed
}

// put stores an item and returns the previous item of its key.
func (d *shardData) put(it item) (old item, replaced bool) {
	old, replaced = d.items.ReplaceOrInsert(it)
	if replaced {
		d.bytes -= old.size()
		if old.expiry() != 0 && old.expiry() != it.expiry() {
			d.deadlines.Delete(old.deadline())
		}
	}
	d.bytes += it.size()
	if it.expiry() != 0 {
		// This also replaces an equal deadline, which would keep the memory of
		// the old item.
		d.deadlines.ReplaceOrInsert(it.deadline())
	}
	return old, replaced
}

// remove removes a key and returns its item.
func (s *Store) remove(db *database, id shard.ID, key []byte) (old item, existed bool) {
	if old, existed = s.drop(db, id, key); existed {
		s.noteChange(db, old, 1)
		s.note(change{db: db, before: old, existed: true, shard: id, removed: db.removed[id], loss: loss{1, old.size()}})
		s.noteRemoved(db, id)
	}
	return old, existed
}

// drop removes a key without a record in the journal, and returns its item.
func (s *Store) drop(db *database, id shard.ID, key []byte) (old item, existed bool) {
	d := db.shards[id]
	if d == nil {
		return item{}, false
	}
	if d.generation != s.generation {
		if !d.items.Has(db.at(key)) {
			return item{}, false // no need to clone the shard
		}
		d = s.mutable(db, id)
	}
	old, existed = d.items.Delete(db.at(key))
	if !existed {
		return item{}, false
	}
	d.bytes -= old.size()
	s.bytes -= old.size()
	s.count(db, -1, 0)
	if old.expiry() != 0 {
		d.deadlines.Delete(old.deadline())
		s.count(db, 0, -1)
		db.index(id, d)
	}
	return old, true
}

// noteRemoved records that the shard lost a key, or that the group began to
// serve it. A watched key that is absent may then have changed.
func (s *Store) noteRemoved(db *database, id shard.ID) { s.setRemoved(db, id, s.slot) }

// setRemoved sets the slot of the last removal from a shard; 0 means never.
func (s *Store) setRemoved(db *database, id shard.ID, slot uint64) {
	if db.removed == noRemovals {
		db.removed = new(removals)
	}
	if db.removed[id] != 0 {
		s.bytes -= removalBytes
	}
	if slot != 0 {
		s.bytes += removalBytes
	}
	db.removed[id] = slot
}

// index updates the first deadline of a shard in the database's index.
func (db *database) index(id shard.ID, d *shardData) {
	first, _ := d.deadlines.Min() // 0 if there is none
	if first.at == d.earliest {
		return
	}
	if d.earliest != 0 {
		db.deadlines.Delete(shardDeadline{d.earliest, id})
	}
	if first.at != 0 {
		db.deadlines.ReplaceOrInsert(shardDeadline{first.at, id})
	}
	d.earliest = first.at
}

// ascendExpired calls visit with every deadline at or before now, shard by
// shard, until visit returns false.
func (db *database) ascendExpired(now int64, visit func(d deadline) bool) {
	db.deadlines.Ascend(func(first shardDeadline) bool {
		return first.at <= now && db.shards[first.shard].ascendExpired(now, visit)
	})
}

// ascendExpired calls visit with every deadline at or before now, until visit
// returns false. It reports whether visit never did.
func (d *shardData) ascendExpired(now int64, visit func(d deadline) bool) bool {
	more := true
	d.deadlines.Ascend(func(d deadline) bool {
		if d.at > now {
			return false
		}
		more = visit(d)
		return more
	})
	return more
}

// itemLess and deadlineLess define the order within a shard.
func itemLess(a, b item) bool { return piece.Less(a.piece, b.piece) }

func deadlineLess(a, b deadline) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return itemLess(a.item, b.item)
}
