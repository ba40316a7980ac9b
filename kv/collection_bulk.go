package kv

import (
	"bytes"
	"math/bits"
	"slices"

	"diskv/internal/seq"
)

// sortWork returns the work to sort n elements with size bytes in all.
func sortWork(n, size int) int { return bits.Len(uint(n)) * (24*n + size/16) }

// edit sets or removes the entry of a key, in a collection sorted by keys.
type edit struct {
	seq.Entry
	remove bool
}

// apply makes edits with distinct keys, one by one or in a single pass, whichever costs
// less. It sorts the slice, and stops halfway if the budget is overdrawn.
func (v *collection) apply(edits []edit) {
	size := 0
	for i := range edits {
		size += len(edits[i].Key)
	}
	if !v.c.spend(sortWork(len(edits), size)) {
		return
	}
	slices.SortFunc(edits, func(a, b edit) int { return bytes.Compare(a.Key, b.Key) })
	if len(edits) > 2 && len(edits)*v.scaled(workSeek+workEdit) > copyWork(v.len(), v.entries.Bytes()) {
		v.merge(edits, size)
		return
	}
	for _, e := range edits {
		if !v.c.spend(v.scaled(workSeek) + len(e.Key)/8) {
			return
		}
		from, _, found := v.entries.Search(e.Key)
		to := from
		if found {
			to++
		}
		if e.remove {
			v.splice(from, to)
		} else {
			v.splice(from, to, e.Entry)
		}
	}
}

// merge rebuilds the collection with sorted edits, whose keys have size bytes.
func (v *collection) merge(edits []edit, size int) {
	n := v.len() + len(edits)
	if !v.c.spend(copyWork(n, v.entries.Bytes()+size)) {
		return
	}
	out := newPrefixBuilder(seq.Seq{Form: v.entries.Form}, n)
	takeEdit := func() {
		if e := &edits[0]; !e.remove {
			v.c.noteEntry(e.Entry, 0)
			out.add(e.Entry)
		}
		edits = edits[1:]
	}
	for _, old := range v.entries.Forward(0, v.len()) {
		for len(edits) > 0 && bytes.Compare(edits[0].Key, old.Key) < 0 {
			takeEdit()
		}
		if len(edits) == 0 || !bytes.Equal(edits[0].Key, old.Key) {
			out.add(old)
		}
	}
	for len(edits) > 0 {
		takeEdit()
	}
	v.entries, v.changed = out.flush(), true
}

// copyWork returns the work to pass n entries with size bytes through a prefixBuilder.
func copyWork(n, size int) int { return workEdit + n*workStep + size }

// prefixBuilder puts many entries before those of a sequence, with little extra memory.
type prefixBuilder struct {
	entries seq.Seq
	added   int
	pending []seq.Entry
}

// newPrefixBuilder returns a builder for up to n entries.
func newPrefixBuilder(rest seq.Seq, n int) prefixBuilder {
	return prefixBuilder{entries: rest, pending: make([]seq.Entry, 0, min(n, 2048))}
}

func (b *prefixBuilder) add(e seq.Entry) {
	if len(b.pending) == cap(b.pending) {
		b.flush()
	}
	b.pending = append(b.pending, e)
}

// flush returns the sequence with all added entries.
func (b *prefixBuilder) flush() seq.Seq {
	b.entries = b.entries.Splice(b.added, b.added, b.pending...)
	b.added, b.pending = b.added+len(b.pending), b.pending[:0]
	return b.entries
}
