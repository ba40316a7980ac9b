package keyspace

import (
	"bytes"

	"diskv/internal/data/piece"
	"diskv/internal/data/seq"
	"diskv/shard"
)

// Go never moves an object. When the sizes of values drift and a few old ones survive, each survivor keeps a page of the heap
// that no new value fits into. A [Defrag] copies the survivors together, like activedefrag of Redis. It takes no view, and replaces
// single items by equal ones between commands, so it also works while every shard changes.

// Defrag is one walk over all items of a space for a [piece.Mover]. Only the owner of the space may advance it, between commands.
type Defrag struct {
	space *Space
	mover *piece.Mover

	db    int
	shard int
	key   []byte // the next item of the shard has this key, or a later one
	entry int    // the next entry of the item with that key

	items []Item // memory for a group
}

const (
	// defragItems and defragLeaves are the items and the leaves of one item that the walk visits at a time.
	defragItems, defragLeaves = 32, 16
	// defragWork is the work of the mover after which a step ends: some microseconds.
	defragWork = 128
)

// Defrag begins a walk.
func (s *Space) Defrag(mover *piece.Mover) *Defrag { return &Defrag{space: s, mover: mover} }

// Done reports whether the walk has ended.
func (d *Defrag) Done() bool { return d.db == MaxDatabases }

// Step continues the walk for a moment. The state stays the same.
func (d *Defrag) Step() {
	for end := d.mover.Work + defragWork; d.mover.Work < end && !d.Done(); d.mover.Work++ {
		db := &d.space.DBs[d.db]
		switch {
		case db.Keys == 0 || d.shard == shard.Count:
			*d = Defrag{space: d.space, mover: d.mover, items: d.items, db: d.db + 1}
		case db.Shards[d.shard] == nil:
			d.nextShard()
		default:
			d.visitGroup(db, end)
		}
	}
}

func (d *Defrag) nextShard() {
	d.shard++
	d.key = d.key[:0]
	d.entry = 0
}

// visitGroup visits the next items of the shard, until the work of the mover reaches end.
func (d *Defrag) visitGroup(db *Database, end int) {
	d.items = d.items[:0]
	db.Shards[d.shard].Items.AscendGreaterOrEqual(Item{d.space.probe.At(d.key)}, func(it Item) bool {
		d.items = append(d.items, it)
		return len(d.items) < defragItems
	})
	defer clear(d.items)
	piece.Prefetch(d.items)
	for _, it := range d.items {
		if d.entry > 0 && !bytes.Equal(it.Key(), d.key) {
			d.entry = 0
		}
		d.visit(db, it)
		d.key = append(d.key[:0], it.Key()...)
		if d.entry > 0 {
			return
		}
		d.key = append(d.key, 0)
		if d.mover.Work >= end {
			return
		}
	}
	if len(d.items) < defragItems {
		d.nextShard()
	}
}

// visit visits the next part of an item, and leaves entry at 0 after the last one.
func (d *Defrag) visit(db *Database, it Item) {
	if it.IsSealed() { // its ends change all the time, and its blocks go to the disk
		d.entry = 0
		return
	}
	if it.Cold() {
		d.space.Values.Relocate(it, d.visitWhole)
	}
	moved := it
	moved.Piece, d.entry = d.visitPart(it.Piece, d.entry, defragLeaves)
	if moved == it {
		return
	}
	data := d.space.Mutable(db, shard.ID(d.shard))
	d.space.Exchange(data, moved)
	d.space.IndexFields(data, moved)
}

// visitWhole visits a cached value, which is at most 1 MiB.
func (d *Defrag) visitWhole(it Item) Item {
	it.Piece, _ = d.visitPart(it.Piece, 0, 1<<20)
	return it
}

// visitPart visits some leaves of a piece from an entry on, and with the last ones the piece itself. next is then 0.
func (d *Defrag) visitPart(p piece.Piece, entry, leaves int) (_ piece.Piece, next int) {
	var moved *seq.Seq
	if tree := p.Tree(); tree != nil {
		moved, next = tree.Relocated(entry, leaves, d.mover.Leaf)
		if next >= tree.Len() {
			next = 0
		}
	}
	if next > 0 && moved == nil {
		return p, next
	}
	return d.mover.Piece(p, moved), next
}
