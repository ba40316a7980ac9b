package keyspace

import (
	"bytes"
	"hash/fnv"
	"iter"

	"diskv/internal/data/seq"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A command that overdraws its budget must change nothing, but it finds that out halfway. So each change leaves a
// record of the state before it, and the command ends with a roll-back or a commit. At a commit the same records
// tell the store which keys have changed.

// Change is the record of a change by the present command, with the state before it.
type Change struct {
	DB      *Database
	Before  Item     // the previous item; if the key was absent, any item with that key
	Existed bool     // the key was there
	Gone    bool     // the key is absent now
	shard   shard.ID // of the key
	removed uint64   // the shard's entry in removals before
	added   int      // bytes of the present item that the state did not have before the command
	Vacated *vacated // if set, the database has lost all keys together
	Undo    func()   // if set, the change concerns no key, and Undo takes it back
	Loss    Loss     // counts toward a mass deletion
	Latest  int      // [Journal.Changes] after the last change that the record stands for
}

// Shard returns the shard of the key.
func (c *Change) Shard() shard.ID { return c.shard }

// Journal holds the changes of the present command. A key has one record however often it changes,
// so the journal keeps no value that the command has stored and replaced again.
//
// Invariants:
//  1. The records from floor on concern the present contents of their databases.
//  2. index has the newest of the records from floor up to indexed for each hash.
//  3. The budget keeps records + added bytes for the journal.
type Journal struct {
	list work.Chunks[Change] // the records

	Summary

	// Note is nil unless a history follows the commands.
	Note func(db uint8, key []byte, act Act)

	index map[uint64]int32

	buried     bool       // the command has added tombstones
	tombstones Tombstones // before that

	editor     seq.Editor // has the changes inside the trees of large collections
	generation uint64     // of the space, at the last call of Editor
	edits      bool       // the present command has called it
	spare      spareItems
}

// Summary has the totals of the changes in a journal.
type Summary struct {
	Changes       int   // including the repeated changes of a key
	ExpiredKeys   int   // removed by an expiry in the past
	ExpiredFields int   // of hashes, which the changes have removed or replaced
	Taken         int   // about the elements that have left lists, sets, sorted sets and streams; see package deletions
	Unlisted      int   // those of Taken that SREM has removed
	Named         int   // and those of ZREM and LREM
	Gained        int   // the elements that those types have gained, minus the lost ones
	Trimmed       bool  // a list has lost elements that no client has received
	LostRange     bool  // LTRIM, XTRIM or ZREMRANGEBY… has changed a collection
	Renamed       int64 // the bytes of the items that have got other names
	Acts          Act   // on any keys

	floor, indexed int
	records, added int
}

// Len returns the number of records.
func (j *Journal) Len() int { return work.PileOf(&j.list).Len() }

// At returns a record. The pointer is valid until the next change.
func (j *Journal) At(i int) *Change { return work.PileOf(&j.list).At(i) }

// All yields the records, the oldest first.
func (j *Journal) All() iter.Seq[*Change] { return work.PileOf(&j.list).All() }

// Editor returns the editor that changes the trees of large collections in place. Such a change
// leaves only the sizes of the previous item valid, until [Space.RollBack].
func (s *Space) Editor() *seq.Editor {
	j := &s.Journal
	j.edits = true
	if j.generation != s.Generation {
		j.generation = s.Generation
		s.ShareTrees()
	}
	return &j.editor
}

// ShareTrees keeps all present trees of collections as they are, because a second key or another
// reader has some of their nodes. A view needs no call.
func (s *Space) ShareTrees() { s.Journal.editor.Share() }

// The working memory of records, in bytes. The numbers belong to the log format.
const (
	recordBytes  = 128       // with its entry in the index
	itemBytes    = 64        // of a stored item besides key and value, with its places in the trees
	undoBytes    = 8 << 10   // the paths of some trees
	vacatedBytes = 272 << 10 // a content and its removals
)

// maxUnindexed is the largest number of records that a look-up compares one by one.
const maxUnindexed = 32

// maxIndexLag is the largest number of records that wait for the index. Most commands never need it.
const maxIndexLag = 4096

// hashOf is the same on all members, so they also agree on the second record after a collision.
func hashOf(db *Database, key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	return h.Sum64() + uint64(db.Number)<<56
}

func (c *Change) concerns(db *Database, key []byte) bool {
	return c.DB == db && bytes.Equal(c.Before.Key(), key)
}

// find returns the record of a key, or nil.
func (j *Journal) find(db *Database, key []byte) *Change {
	if j.Len()-j.floor > maxUnindexed {
		j.completeIndex()
		if i, ok := j.index[hashOf(db, key)]; ok && j.At(int(i)).concerns(db, key) {
			return j.At(int(i))
		}
		return nil
	}
	for i := j.Len() - 1; i >= j.floor; i-- {
		if c := j.At(i); c.concerns(db, key) {
			return c
		}
	}
	return nil
}

// RecordUndo records a change that concerns no key.
func (s *Space) RecordUndo(undo func()) { s.addRecord(undoBytes).Undo = undo }

// recordVacated records that a database is about to lose all keys together.
func (s *Space) recordVacated(db *Database) {
	c := s.addRecord(vacatedBytes)
	c.DB = db
	c.Vacated = &vacated{*db, s.Keys, s.Expires, s.Dated, s.Bytes, s.Spillable}
	j := &s.Journal
	j.floor, j.indexed = j.Len(), j.Len()
	j.index = nil
}

// addRecord adds an empty record with some bytes of working memory. The caller fills it in place, because a copy shows in the cost of each write.
func (s *Space) addRecord(size int) *Change {
	j := &s.Journal
	if j.Len()-j.indexed >= maxIndexLag {
		j.completeIndex()
	}
	j.Changes++
	j.records += size
	s.Budget.Keep(size)
	c := work.PileOf(&j.list).Extend()
	c.Latest = j.Changes
	return c
}

func (j *Journal) completeIndex() {
	if j.index == nil {
		j.index = make(map[uint64]int32, j.Len()-j.indexed)
	}
	for ; j.indexed < j.Len(); j.indexed++ {
		if c := j.At(j.indexed); c.Undo == nil {
			j.index[hashOf(c.DB, c.Before.Key())] = int32(j.indexed)
		}
	}
}

// recordKey records a change of a key, unless the key has a record, and returns the record. For before, see [Change.Before].
func (s *Space) recordKey(db *Database, id shard.ID, before Item, existed bool, loss Loss) *Change {
	removed := db.Removed[id]
	changedAt := removed
	if existed {
		changedAt = before.Changed()
	}
	if changedAt == s.Slot && s.Journal.Changes > 0 { // otherwise the command cannot have changed the key before
		if first := s.Journal.find(db, before.Key()); first != nil {
			s.Journal.Changes++
			first.Latest = s.Journal.Changes
			s.LastChange().Loss.add(loss) // keeps the losses in their order
			return first
		}
	}
	c := s.addRecord(recordBytes)
	c.DB, c.shard = db, id
	c.Before, c.Existed = before, existed
	c.removed = removed
	c.Loss = loss
	return c
}

// recordPut records that an item has replaced old. fresh bounds the new bytes of a tree, which
// shares the others with earlier trees.
func (s *Space) recordPut(db *Database, id shard.ID, it, old Item, existed bool, fresh int) {
	before := it
	if existed {
		before = old
	}
	length := it.Length()
	record := s.recordKey(db, id, before, existed, lossOfPut(old, length, existed))
	record.Gone = false
	if !record.Existed {
		record.Before = it
	}
	added := itemBytes + length
	if it.IsLarge() && !s.mayHaveLoaded(old, it) {
		added = min(added, max(record.added, itemBytes+len(it.Key()))+fresh)
	}
	s.setAdded(record, added)
}

// mayHaveLoaded reports whether some member may have loaded the tree of a new item, so that all of it is new memory there.
func (s *Space) mayHaveLoaded(old, it Item) bool {
	return s.Values != nil && s.Values.Charges() && !s.keepsValue && (it.MaySpill() || old.MaySpill() && !it.IsSealed())
}

// recordRemove records the removal of an item.
func (s *Space) recordRemove(db *Database, id shard.ID, old Item) {
	record := s.recordKey(db, id, old, true, Loss{1, old.Size()})
	record.Gone = true
	if record.Existed {
		s.setAdded(record, 0)
		return
	}
	record.Before = NewItemOf(TypeString, old.Key(), 0, 0)
	s.setAdded(record, len(old.Key()))
}

func (s *Space) setAdded(record *Change, added int) {
	more := added - record.added
	record.added = added
	s.Journal.added += more
	s.Budget.Adopt(more)
}

// RollBack undoes the changes of a command, the last one first. The observer
// does not hear of them.
func (s *Space) RollBack() {
	for _, w := range s.watchers {
		w.RolledBack()
	}
	s.Journal.editor.Undo()
	s.Journal.spare.forget()
	if s.Journal.buried {
		s.Tombstones = s.Journal.tombstones
	}
	for i := s.Journal.Len() - 1; i >= 0; i-- {
		c := s.Journal.At(i)
		s.Budget.Pass(work.Key + len(c.Before.Key()))
		switch {
		case c.Undo != nil:
			c.Undo()
			continue
		case c.Vacated != nil:
			*c.DB, s.Keys, s.Expires, s.Bytes = c.Vacated.db, c.Vacated.keys, c.Vacated.expires, c.Vacated.bytes
			s.Dated = c.Vacated.dated
			s.Spillable = c.Vacated.spillable
			continue
		case c.Existed:
			s.Replace(c.DB, c.shard, c.Before)
		default:
			s.drop(c.DB, c.shard, c.Before.Key())
		}
		s.SetRemoved(c.DB, c.shard, c.removed)
	}
	s.ForgetChanges()
}

// ForgetChanges empties the journal, so that it keeps no old values in memory.
func (s *Space) ForgetChanges() {
	j := &s.Journal
	s.Budget.Keep(-j.records - j.added)
	work.PileOf(&j.list).Clear()
	j.Summary = Summary{}
	if j.edits {
		s.endEdits()
	}
	j.index = nil
	if j.buried {
		j.buried, j.tombstones = false, Tombstones{}
	}
}

// endEdits ends the turn of the editor.
func (s *Space) endEdits() {
	j := &s.Journal
	j.edits = false
	if len(s.watchers) == 0 { // nobody else keeps entries beyond a command
		j.editor.Recycle()
		j.spare.recycle()
	} else {
		j.editor.Commit()
		j.spare.forget()
	}
}

// The smallest loss that can be a mass deletion.
const (
	FewKeys  = 32
	FewBytes = 32 << 10
)

// Loss is an amount of deleted data. It is negative for added data.
type Loss struct{ Keys, Bytes int64 }

func (l *Loss) add(more Loss) { l.Keys, l.Bytes = l.Keys+more.Keys, l.Bytes+more.Bytes }

// lossOfPut returns the loss from a new version of a key with some length. A small shrinkage is none, because
// a queue that its workers empty has lost nothing.
func lossOfPut(old Item, length int, existed bool) Loss {
	if !existed {
		return Loss{Keys: -1, Bytes: -int64(length + EntryOverhead)}
	}
	if bytes := int64(old.Length() - length); bytes < 0 || bytes >= FewBytes {
		return Loss{Bytes: bytes}
	}
	return Loss{}
}

// LastChange returns the newest record of the present command, which must have one.
func (s *Space) LastChange() *Change { return s.Journal.At(s.Journal.Len() - 1) }

// NetLosses offsets the losses of the records from an index of the journal on. So a key that
// moves is no loss.
func (s *Space) NetLosses(first int) {
	for i := s.Journal.Len() - 1; i > first; i-- {
		s.Journal.At(first).Loss.add(s.Journal.At(i).Loss)
		s.Journal.At(i).Loss = Loss{}
	}
}

// HasShrunkAKey reports whether the present command has left some key smaller than it was, or has removed it.
func (s *Space) HasShrunkAKey() bool {
	for c := range s.Journal.All() {
		if c.Vacated != nil && c.Loss.Keys > 0 {
			return true
		}
		if c.Vacated != nil || c.Undo != nil || !c.Existed {
			continue
		}
		if it, present := c.DB.Get(c.shard, c.Before.Key()); !present || it.Size() < c.Before.Size() {
			return true
		}
	}
	return false
}
