package keyspace

import (
	"diskv/internal/ordered"
	"diskv/kv/internal/dated"
	"diskv/shard"
)

// Deadlines is the expiry index of a shard. The embedded tree has the keys with an expiry.
type Deadlines struct {
	DeadlineTree
	// Fields has each hash with dates at its first date. It is nil until the shard has one.
	Fields *DeadlineTree
}

func (d *Deadlines) clone() *Deadlines {
	if d == nil { // of a frozen shard
		return nil
	}
	c := &Deadlines{DeadlineTree: d.DeadlineTree.clone()}
	if d.Fields != nil {
		c.Fields = new(d.Fields.clone())
	}
	return c
}

// Dated returns the number of hashes with dates.
func (d *Deadlines) Dated() int {
	if d.Fields == nil {
		return 0
	}
	return d.Fields.Len()
}

// first returns the earliest deadline of a key or a field, or 0.
func (d *Deadlines) first() int64 {
	key, _ := d.Min()
	if d.Dated() == 0 {
		return key.At
	}
	field, _ := d.Fields.Min()
	return earlier(key.At, field.At)
}

// earlier returns the earlier of two deadlines, of which 0 means never.
func earlier(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// IndexFields enters an item into the index of fields if it has dates.
func (s *Space) IndexFields(d *ShardData, it Item) { s.empty.indexFields(d, it) }

func (e *empty) indexFields(d *ShardData, it Item) {
	first := it.FirstDate()
	if first == 0 {
		return
	}
	if d.Deadlines.Fields == nil {
		d.Deadlines.Fields = new(e.deadlines)
	}
	d.Deadlines.Fields.ReplaceOrInsert(Deadline{first, it})
}

// replaceDates updates the index and the counts after a hash has come or gone. Either item may be zero.
func (s *Space) replaceDates(db *Database, id shard.ID, d *ShardData, old, it Item) {
	before := d.Deadlines.Dated()
	if first := old.FirstDate(); first != 0 {
		d.Deadlines.Fields.Delete(Deadline{first, old})
	}
	s.IndexFields(d, it)
	s.CountDated(db, d.Deadlines.Dated()-before)
	db.Index(id, d)
	if first := it.FirstDate(); first != 0 {
		s.Due = min(s.Due, first)
	}
}

// CountDated adds to the number of hashes with dates.
func (s *Space) CountDated(db *Database, n int) {
	db.Dated += n
	s.Dated += n
}

// HasDates reports a hash in which some fields expire. It is never cold.
func (it Item) HasDates() bool { return Type(it.Piece.Kind()) == TypeHash && it.hasDatedForm() }

func (it Item) hasDatedForm() bool {
	if large := it.Large(); large != nil {
		return large.Form == dated.Form
	}
	return it.Flat()[0] == dated.Form
}

// FirstDate returns the ms of log time at which the first field of a hash expires, or 0. It stays
// valid after an edit in place.
func (it Item) FirstDate() int64 {
	if !it.HasDates() {
		return 0
	}
	if it.Large() != nil {
		return it.Piece.Note()
	}
	entries := it.Entries()
	return dated.First(&entries)
}

// Due returns the ms of log time at which the key or one of its fields expires first, or 0.
func (it Item) Due() int64 { return earlier(it.Expiry(), it.FirstDate()) }

// Dates returns the reader of a hash with dates.
func (it Item) Dates() dated.Hash { return dated.Read(it.Entries()) }

// AscendLapsing calls visit with the hashes that have a date at or before now, until visit returns
// false. It reports whether visit never did.
func (d *ShardData) AscendLapsing(now int64, visit func(it Item) bool) bool {
	if d.Deadlines.Fields == nil {
		return true
	}
	return d.Deadlines.Fields.ascendTo(now, func(first Deadline) bool { return visit(first.Item) })
}

// AscendLapsing is [ShardData.AscendLapsing] for all shards.
func (db *Database) AscendLapsing(now int64, visit func(it Item) bool) {
	ordered.Of(db.Deadlines).Ascend(func(first ShardDeadline) bool {
		return first.At <= now && db.Shards[first.Shard].AscendLapsing(now, visit)
	})
}
