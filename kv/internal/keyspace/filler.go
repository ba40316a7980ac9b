package keyspace

import (
	"slices"

	"diskv/internal/data/btreenode"
)

// A restore gets the keys of a shard in their order, so no key needs a search. Any goroutine makes the items of a [Run], and sums
// them up while they are in its CPU's cache. The owner of the space then only copies pointers, and builds each tree from its leaves up.

// Run holds ascending items of one shard, which no space has yet. The zero value is empty.
type Run struct {
	items     []Item
	tags      tags
	deadlines []Deadline
	dated     []Item // the hashes with dates
	bytes     int64
	spillable Spillable
}

// Reset empties the run, and keeps its memory.
func (r *Run) Reset() {
	clear(r.items)
	*r = Run{items: r.items[:0], tags: r.tags[:0]}
}

// Items returns the items, which the caller must not change.
func (r *Run) Items() []Item { return r.items }

// Add appends an item.
func (r *Run) Add(it Item) {
	r.items = append(r.items, it)
	r.tags = append(r.tags, tagOf(it.Key()))
	r.bytes += it.Size()
	r.spillable.Add(it.Spillable())
	if it.HasDates() {
		r.dated = append(r.dated, it)
	}
}

// Seal sorts the deadlines. It follows the last Add.
func (r *Run) Seal() {
	r.deadlines = nil
	for i, it := range r.items {
		if it.Expiry() == 0 {
			continue
		}
		if r.deadlines == nil {
			r.deadlines = make([]Deadline, 0, len(r.items)-i)
		}
		r.deadlines = append(r.deadlines, it.Deadline())
	}
	slices.SortFunc(r.deadlines, compareDeadlines)
}

// Spiller moves the values of a restore to files.
type Spiller interface {
	// Spills reports whether Spill may return another item now.
	Spills() bool
	// Spill returns a whole item as the state should keep it.
	Spill(Item) Item
}

// Filler fills one empty shard after the other with runs. Nobody may read a shard before [Filler.End].
type Filler struct {
	Shard *ShardData // nil between End and Begin

	space     *Space
	indexed   bool
	items     []Item
	tags      tags
	deadlines [][]Deadline // each one sorted
}

// Begin starts a shard of a space. Only an indexed shard gets deadlines.
func (f *Filler) Begin(s *Space, d *ShardData, indexed bool) {
	f.space = s
	f.Shard = d
	f.indexed = indexed
}

// Add appends a sealed run, whose keys follow all earlier ones. The spiller may be nil.
func (f *Filler) Add(r *Run, spiller Spiller) {
	d, s := f.Shard, f.space
	d.Bytes += r.bytes
	s.Bytes += r.bytes
	d.Spillable.Add(r.spillable)
	s.Spillable.Add(r.spillable)
	if spiller != nil && spiller.Spills() {
		f.spill(r, spiller)
	}
	f.items = append(f.items, r.items...)
	if len(f.items) <= maxTagged {
		f.tags = append(f.tags, r.tags...)
	}
	if !f.indexed {
		return
	}
	if len(r.deadlines) > 0 {
		f.deadlines = append(f.deadlines, r.deadlines)
	}
	for _, it := range r.dated {
		s.IndexFields(d, it)
	}
}

func (f *Filler) spill(r *Run, spiller Spiller) {
	for i, it := range r.items {
		kept := spiller.Spill(it)
		if kept != it {
			copy(kept.Piece.Access(), it.Piece.Access())
			f.space.Recount(f.Shard, it, kept)
			r.items[i] = kept
		}
	}
	r.Seal()
}

// End builds the trees of the shard, and returns the number of its keys with an expiry.
func (f *Filler) End() (expires int) {
	d := f.Shard
	btreenode.Build(d.tree(), f.items)
	if len(f.items) <= maxTagged {
		d.tags = slices.Clone(f.tags)
	}
	for len(f.deadlines) > 1 {
		merged := mergeDeadlines(f.deadlines[0], f.deadlines[1])
		clear(f.deadlines[:2])
		f.deadlines = append(f.deadlines[2:], merged)
	}
	if len(f.deadlines) == 1 {
		expires = len(f.deadlines[0])
		btreenode.Build(&d.Deadlines.tree, f.deadlines[0])
	}
	*f = Filler{items: f.items[:0], tags: f.tags[:0]}
	return expires
}

func mergeDeadlines(a, b []Deadline) []Deadline {
	merged := make([]Deadline, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if deadlineLess(b[0], a[0]) {
			a, b = b, a
		}
		merged = append(merged, a[0])
		a = a[1:]
	}
	return append(append(merged, a...), b...)
}
