package keyspace

import (
	"cmp"
	"slices"

	"diskv/internal/data/piece"
	"diskv/internal/ordered"
	"diskv/shard"
)

// ShardData holds the keys of one shard. Each shard has a tree of its own, so
// the store freezes, installs and drops it in constant time, whatever its size.
//
// Images share a ShardData. The store changes it only if it has the store's
// generation, and otherwise changes a clone.
//
// A look-up needs several fields on its way to the first node of the tree. They
// share one cache line, because among many keys most of a command is waiting
// for memory.
type ShardData struct {
	Items      ItemTree // only SetItem and deleteItem may add or remove keys
	tags       tags
	Deadlines  *Deadlines
	Bytes      int64 // total size of the items
	Earliest   int64 // ms: the first of Deadlines, as in the database's index; 0: not in the index
	Generation uint64
	ascending  bool // the last change was at the end of a leaf; see probe
	Spillable  Spillable
}

// Read calls visit with all items in order, and reports whether it never returned false. It loads
// groups of items into the processor's cache together.
func (d *ShardData) Read(visit func(it Item) bool) (more bool) {
	group, more := make([]Item, 0, 32), true
	flush := func() {
		piece.Prefetch(group)
		for _, it := range group {
			more = more && visit(it)
		}
		group = group[:0]
	}
	d.Items.Ascend(func(it Item) bool {
		group = append(group, it)
		if len(group) == cap(group) {
			flush()
		}
		return more
	})
	flush()
	return more
}

// itemDegree lets a node have 255 items. So a shard is one node up to about four million keys,
// which saves memory and cache misses.
const itemDegree = 128

// ShardArray holds the data of every shard; nil means empty.
type ShardArray [shard.Count]*ShardData

// Removals holds a slot for every shard: of the last removal of a key, or of
// the installation of the shard. 0 means never.
type Removals [shard.Count]uint64

// ShardDeadline is the time at which the first key or field of a shard expires.
type ShardDeadline struct {
	At    int64 // ms of log time
	Shard shard.ID
}

func shardDeadlineLess(a, b ShardDeadline) bool {
	if a.At != b.At {
		return a.At < b.At
	}
	return a.Shard < b.Shard
}

// empty holds the empty trees of which all other trees are copies. The copies
// share one free list of nodes, because separate ones would be larger than most
// trees. They also share the mark by which a tree recognises its own nodes.
// That is safe: only Clone makes two trees share nodes, and it gives both new
// marks.
type empty struct {
	items     ItemTree
	deadlines DeadlineTree
}

func newEmpty() empty {
	return empty{items: newItemTree(), deadlines: newDeadlineTree()}
}

// NewShard returns an empty shard that the store may change.
func (s *Space) NewShard() *ShardData {
	return &ShardData{Items: s.empty.items, Deadlines: &Deadlines{DeadlineTree: s.empty.deadlines}, Generation: s.Generation}
}

// Mutable returns a shard for a change. The first change after an image costs a
// clone, which copies only changed nodes.
func (s *Space) Mutable(db *Database, id shard.ID) *ShardData {
	d := db.Shards[id]
	if d != nil && d.Generation == s.Generation {
		return d
	}
	if d == nil {
		db.Allocate()
		d = s.NewShard()
	}
	d = s.Own(d)
	db.Shards[id] = d
	return d
}

// Own returns d, or a clone of it if images share it. The store must not use d
// any more then.
func (s *Space) Own(d *ShardData) *ShardData {
	if d.Generation == s.Generation {
		return d
	}
	clone := *d
	clone.Items = d.Items.clone()
	clone.tags = slices.Clone(d.tags)
	clone.Deadlines = d.Deadlines.clone()
	clone.Generation = s.Generation
	return &clone
}

// Get returns the item of a key, even if it has expired.
func (c *content) Get(id shard.ID, key []byte) (Item, bool) {
	d := c.Shards[id]
	if d == nil {
		return Item{}, false
	}
	return d.Lookup(key)
}

// Put stores an item as changed now, and returns the previous item of its key. The item's tree
// is that of the previous item, or the command has just spent the work for its new leaves.
func (s *Space) Put(db *Database, id shard.ID, it Item) (old Item, existed bool) {
	return s.put(db, id, it, s.Budget.Written())
}

// SetExpiry gives a stored item another expiry.
func (s *Space) SetExpiry(db *Database, id shard.ID, it Item, expiry int64) {
	if s.Spillable.Cold > 0 { // the caller may have loaded it, but its value can stay in its file
		if stored, _ := db.Get(id, it.Key()); stored.Cold() {
			it = stored
		}
	}
	s.keepsValue = true
	s.Put(db, id, it.WithExpiry(expiry))
	s.keepsValue = false
}

// PutShared is Put for an item with the tree of another key, which the command may have written.
func (s *Space) PutShared(db *Database, id shard.ID, it Item) (old Item, existed bool) {
	return s.put(db, id, it, s.Journal.added)
}

func (s *Space) put(db *Database, id shard.ID, it Item, fresh int) (old Item, existed bool) {
	it = it.ChangedAt(s.Slot)
	s.addChangeEffect(db, it, 0)
	old, existed = s.Replace(db, id, it)
	s.recordPut(db, id, it, old, existed, fresh)
	for _, w := range s.watchers {
		w.Changed(db, old, it)
	}
	if old.Cold() && !it.Cold() {
		s.Values.Forget(old)
	}
	return old, existed
}

// Replace stores an item and returns the previous item of its key.
func (s *Space) Replace(db *Database, id shard.ID, it Item) (old Item, existed bool) {
	d := s.Mutable(db, id)
	old, existed = d.SetItem(it)
	s.Recount(d, old, it)
	if !existed {
		s.CountIn(db, id, 1, 0)
	}
	if old.Expiry() != 0 || it.Expiry() != 0 || old.HasDates() || it.HasDates() {
		s.replaceDeadlines(db, id, d, old, it)
	}
	return old, existed
}

// replaceDeadlines updates the indexes of expiry after an item has replaced old, which may be the zero item.
func (s *Space) replaceDeadlines(db *Database, id shard.ID, d *ShardData, old, it Item) {
	d.replaceDeadline(old, it)
	before, after := old.Expiry(), it.Expiry()
	if before != 0 {
		s.Count(db, 0, -1)
	}
	if after != 0 {
		s.Count(db, 0, 1)
		s.Due = min(s.Due, after)
	}
	if old.HasDates() || it.HasDates() {
		s.replaceDates(db, id, d, old, it)
	} else if before != after {
		db.Index(id, d)
	}
}

// replaceDeadline replaces the entry of old in the shard's index.
func (d *ShardData) replaceDeadline(old, it Item) {
	before, after := old.Expiry(), it.Expiry()
	if before != 0 && before != after {
		d.Deadlines.Delete(old.Deadline())
	}
	if after != 0 {
		// This also replaces an equal deadline, which would keep the memory of
		// the old item.
		d.Deadlines.ReplaceOrInsert(it.Deadline())
	}
}

// Remove removes a key and returns its item.
func (s *Space) Remove(db *Database, id shard.ID, key []byte) (old Item, existed bool) {
	old, existed = s.drop(db, id, key)
	if existed {
		s.addChangeEffect(db, old, 1)
		s.recordRemove(db, id, old)
		s.SetRemoved(db, id, s.Slot)
		s.bury(keyFingerprint(db, id, old.Key()))
		for _, w := range s.watchers {
			w.Changed(db, old, Item{})
		}
		if old.Cold() {
			s.Values.Forget(old)
		}
	}
	return old, existed
}

// drop removes a key without a record in the journal, and returns its item.
func (s *Space) drop(db *Database, id shard.ID, key []byte) (old Item, existed bool) {
	d := db.Shards[id]
	if d == nil {
		return Item{}, false
	}
	if d.Generation != s.Generation {
		if _, found := d.Lookup(key); !found {
			return Item{}, false // no need to clone the shard
		}
		d = s.Mutable(db, id)
	}
	old, existed = d.deleteItem(Item{s.probe.At(key)})
	if !existed {
		return Item{}, false
	}
	s.Recount(d, old, Item{})
	s.CountIn(db, id, -1, 0)
	if old.Expiry() != 0 {
		d.Deadlines.Delete(old.Deadline())
		s.Count(db, 0, -1)
		db.Index(id, d)
	}
	if old.HasDates() {
		s.replaceDates(db, id, d, old, Item{})
	}
	return old, true
}

// MarkInstalled records that the group begins to serve a shard. A watched key that is absent may have
// changed elsewhere.
func (s *Space) MarkInstalled(db *Database, id shard.ID) {
	s.SetRemoved(db, id, s.Slot)
	s.Tombstones.add(shardFingerprint(db, id), s.Slot)
}

// SetRemoved sets the slot of the last removal from a shard; 0 means never.
func (s *Space) SetRemoved(db *Database, id shard.ID, slot uint64) {
	if db.Removed == NoRemovals {
		db.Removed = new(Removals)
	}
	if db.Removed[id] != 0 {
		s.Bytes -= RemovalBytes
	}
	if slot != 0 {
		s.Bytes += RemovalBytes
	}
	db.Removed[id] = slot
}

// Index updates the first deadline of a shard in the database's index.
func (db *Database) Index(id shard.ID, d *ShardData) {
	first := d.Deadlines.first()
	if first == d.Earliest {
		return
	}
	if d.Earliest != 0 {
		ordered.Of(db.Deadlines).Delete(ShardDeadline{d.Earliest, id})
	}
	if first != 0 {
		ordered.Of(db.Deadlines).ReplaceOrInsert(ShardDeadline{first, id})
	}
	d.Earliest = first
}

// Unindex removes a shard that leaves the database from its index. It does not change the shard.
//
//go:noinline
func (db *Database) Unindex(id shard.ID, d *ShardData) {
	ordered.Of(db.Deadlines).Delete(ShardDeadline{d.Earliest, id})
}

// AscendExpired calls visit with every deadline at or before now, shard by
// shard, until visit returns false.
func (db *Database) AscendExpired(now int64, visit func(d Deadline) bool) {
	ordered.Of(db.Deadlines).Ascend(func(first ShardDeadline) bool {
		return first.At <= now && db.Shards[first.Shard].AscendExpired(now, visit)
	})
}

// AscendExpired calls visit with every deadline at or before now, until visit
// returns false. It reports whether visit never did.
func (d *ShardData) AscendExpired(now int64, visit func(d Deadline) bool) bool {
	return d.Deadlines.ascendTo(now, visit)
}

// ascendTo is [ShardData.AscendExpired] for the deadlines of keys or of fields.
func (t *DeadlineTree) ascendTo(now int64, visit func(d Deadline) bool) bool {
	more := true
	t.Ascend(func(d Deadline) bool {
		if d.At > now {
			return false
		}
		more = visit(d)
		return more
	})
	return more
}

// itemLess and deadlineLess define the order within a shard.
func itemLess(a, b Item) bool { return piece.Less(a.Piece, b.Piece) }

func deadlineLess(a, b Deadline) bool {
	if a.At != b.At {
		return a.At < b.At
	}
	return itemLess(a.Item, b.Item)
}

func compareDeadlines(a, b Deadline) int {
	if a.At != b.At {
		return cmp.Compare(a.At, b.At)
	}
	return piece.Compare(a.Item.Key(), b.Item.Piece)
}
