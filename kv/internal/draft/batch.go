package draft

import (
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// An edit of one element copies a leaf, so a command with many elements would copy each leaf many times, and
// exceed its budget. Such a command gathers its edits in a [Batch], sorts them, and merges them into the tree
// in one pass. It pays by the number and size of its elements, which are equal on all members. The real effort
// depends on the shape of the tree, so that only decides when the command pauses.

// MayBatch reports whether a command may use batches and builders. Their work and the order of
// their edits differ from those of feature level 0.1, which only a logged command must repeat.
func MayBatch(c *command.Call) bool { return c.Has(release.Batches) || !c.Logged }

// Batch sorts copies of entries by their keys, within the budget of a command. Entries with
// equal keys keep their order.
type Batch struct {
	c      *command.Call
	sorter seq.Sorter
	held   int // bytes
}

// A round of a batch ends at one of these limits, so that its merge takes about a millisecond.
const (
	roundEntries = 512
	roundBytes   = 1 << 20
)

// NewBatch returns an empty batch.
func NewBatch(c *command.Call) *Batch { return &Batch{c: c, sorter: seq.Sorter{Joiner: c.Budget}} }

// NewestFirst reverses the order of entries with equal keys.
func (b *Batch) NewestFirst() { b.sorter.NewestFirst = true }

// Len returns the number of entries.
func (b *Batch) Len() int { return b.sorter.Len() }

// Add adds copies of a key and a value. It returns false if the command must stop.
func (b *Batch) Add(key, value []byte) bool {
	size := seq.SizeOf(len(key), len(value))
	b.held += size + seq.SorterOverhead
	if !b.c.Budget.Hold(size+seq.SorterOverhead) || !b.c.Spend(work.Gather+size/2) {
		return false
	}
	b.sorter.Add(key, value)
	return true
}

// Sort finds the entries with the ranks from one up to, but not including, another one. It
// returns false if the command must stop.
func (b *Batch) Sort(from, to int) bool {
	c, n := b.c, b.Len()
	if !c.Spend(n * work.Rank(to-from)) {
		return false
	}
	return b.sorter.Sort(from, to, c.Budget.Pass)
}

// At returns the entry with a rank that Sort has found.
func (b *Batch) At(rank int) seq.Entry { return b.sorter.At(rank) }

// rounds yields the entries of a range that Sort has found, in short slices. The loads for one
// slice do not wait for each other.
func (b *Batch) rounds(from, to int, reverse bool) iter.Seq[[]seq.Entry] {
	return func(yield func([]seq.Entry) bool) {
		round := make([]seq.Entry, 0, min(to-from, roundEntries))
		for i := from; i < to; round = round[:0] {
			size := 0
			for ; i < to && len(round) < roundEntries && size < roundBytes; i++ {
				rank := i
				if reverse {
					rank = from + to - 1 - i
				}
				e := b.At(rank)
				round, size = append(round, e), size+len(e.Key)+len(e.Value)
			}
			if !b.c.Budget.Pass(len(round)*work.Gather+size) || !yield(round) {
				return
			}
		}
	}
}

// Ranks yields the entries of a range that Sort has found.
func (b *Batch) Ranks(from, to int, reverse bool) iter.Seq[seq.Entry] {
	return func(yield func(seq.Entry) bool) {
		for round := range b.rounds(from, to, reverse) {
			for _, e := range round {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Sorted sorts all entries, yields them, and then empties the batch.
func (b *Batch) Sorted() iter.Seq[seq.Entry] {
	return func(yield func(seq.Entry) bool) {
		if b.Sort(0, b.Len()) {
			b.Ranks(0, b.Len(), false)(yield)
		}
		b.release()
	}
}

func (b *Batch) release() {
	b.c.Budget.Free(b.held)
	b.sorter, b.held = seq.Sorter{Joiner: b.c.Budget}, 0
}

// Builder inserts any number of entries at one position of a collection, within the budget
// of its command.
type Builder struct {
	v       *Collection
	entries *seq.Builder
}

// Insert returns a builder whose entries will begin at an index. The collection must not
// change until [Builder.Finish].
func (v *Collection) Insert(at int) Builder {
	v.C.Spend(v.editWork())
	return Builder{v, v.Entries.Insert(at, v.C.Budget)}
}

// Add adds a new entry with copies of a key and a value. It returns false if the command must stop.
func (b Builder) Add(key, value []byte) bool {
	checkSize(b.v.C, seq.SizeOf(len(key), len(value)))
	return b.keep(key, value)
}

// keep is Add for an entry that the state has already, and that therefore may exceed today's limit
// on values.
func (b Builder) keep(key, value []byte) bool {
	if !payEntry(b.v.C, seq.SizeOf(len(key), len(value))) {
		return false
	}
	b.entries.Add(key, value)
	return true
}

// Finish makes the entries a part of the collection.
func (b Builder) Finish() {
	before := b.v.Len()
	b.v.Entries = b.entries.Seq()
	b.v.Changed = b.v.Changed || b.v.Len() > before
}

// payEntry takes the work and the memory for an entry of a new leaf from the budget. It returns
// false if the command must stop.
func payEntry(c *command.Call, size int) bool {
	return c.Budget.Hold(size) && c.Spend(work.Pack+size)
}

// insertSorted inserts the entries of a batch in their order, and empties the batch.
func (v *Collection) insertSorted(at int, b *Batch) {
	out := v.Insert(at)
	for e := range b.Sorted() {
		out.keep(e.Key, e.Value)
	}
	out.Finish()
}

// mergeWork returns the work to find and to copy the leaves for n edits at random places.
func (v *Collection) mergeWork(n int) int {
	return n*work.Decide + min(n*v.changeWork()/3, v.Len()*work.Next+v.Entries.Bytes()/2)
}

// merge applies the edits of a batch to a collection that is sorted by keys, and empties the
// batch. It stops halfway if the budget is overdrawn.
func (v *Collection) merge(edits *Batch, rule seq.Rule) {
	c, n := v.C, edits.Len()
	cost := v.mergeWork(n)
	if n == 0 || !c.Spend(cost) || !c.Budget.Hold(min(n*seq.LeafBytes, v.Entries.Bytes())) || !edits.Sort(0, n) {
		return
	}
	changed := v.Changed // a rule that refers to v would move the draft of each single edit to the heap
	paid := func(edit seq.Entry, old []byte, found bool) ([]byte, seq.Action) {
		if !c.Going() {
			return nil, seq.Keep
		}
		value, action := rule(edit, old, found)
		if action == seq.Put && !payEntry(c, seq.SizeOf(len(edit.Key), len(value))) {
			return nil, seq.Keep
		}
		changed = changed || action == seq.Put || action == seq.Remove && found
		return value, action
	}
	for round := range edits.rounds(0, n, false) {
		v.Entries = v.Entries.Merge(round, paid, c.Budget)
		c.Budget.Pass(cost / n * len(round))
	}
	v.Changed = changed
	edits.release()
}

// removeKey is the rule that removes the key of each edit.
func removeKey(seq.Entry, []byte, bool) ([]byte, seq.Action) { return nil, seq.Remove }

// nextWork returns the work to pass an entry in bulk.
func nextWork(key, value []byte) int { return work.Next + min(len(key)+len(value), seq.LeafBytes)/16 }

// Each is [Collection.Forward] at the price of work in bulk.
func (v *Collection) Each(from, to int) iter.Seq2[int, seq.Entry] {
	return func(yield func(int, seq.Entry) bool) { v.each(from, to, yield) }
}

// each is the body of Each; see walk.
func (v *Collection) each(from, to int, yield func(int, seq.Entry) bool) {
	c, entries := v.C, v.Entries
	entries.Walk(from, to, false, func(i int, e seq.Entry) bool { return c.Spend(nextWork(e.Key, e.Value)) && yield(i, e) })
}

// Filter removes the entries between two indexes that keep rejects. It copies the others.
func (v *Collection) Filter(from, to int, keep func(seq.Entry) bool) {
	v.inPlace = false // old must stay whole
	old := *v
	v.Splice(from, to)
	out := v.Insert(from)
	for _, e := range old.Each(from, to) {
		if keep(e) {
			out.keep(e.Key, e.Value)
		}
	}
	out.Finish()
}

// Append is append within the budget of a command, for elements of size bytes. It adds nothing
// if the command must stop.
func Append[T any](c *command.Call, s []T, element T, size int) []T {
	if len(s) < cap(s) {
		return append(s, element)
	}
	room := max(2*len(s), 4)
	if !c.Budget.Hold((room - len(s)) * size) {
		return s
	}
	longer := make([]T, 0, room)
	for part := range slices.Chunk(s, roundBytes/size) {
		longer = append(longer, part...)
		c.Budget.Pass(len(part) * size)
	}
	return append(longer, element)
}
