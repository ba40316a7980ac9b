package draft

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/work"
)

// edit sets or removes the entry of a key, in a collection sorted by keys.
type edit struct {
	seq.Entry
	remove bool
}

// apply makes edits with distinct keys, one by one or in a single pass, whichever costs
// less. It sorts the slice, and stops halfway if the budget is overdrawn.
func (v *Collection) apply(edits []edit) {
	size := 0
	for i := range edits {
		size += len(edits[i].Key)
	}
	if !v.C.Spend(work.Sort(len(edits), size)) {
		return
	}
	slices.SortFunc(edits, func(a, b edit) int { return bytes.Compare(a.Key, b.Key) })
	tooLong := MayBatch(v.C) && size > roundBytes // for a rebuild, which never pauses
	if len(edits) > 2 && len(edits)*v.changeWork() > work.Copy(v.Len(), v.Entries.Bytes()) && !tooLong {
		v.rebuild(edits, size)
		return
	}
	for _, e := range edits {
		if !v.C.Spend(v.SeekWork() + len(e.Key)/8) {
			return
		}
		from, _, found := v.Entries.Search(e.Key)
		to := from
		if found {
			to++
		}
		if e.remove {
			v.Splice(from, to)
		} else {
			v.Splice(from, to, e.Entry)
		}
	}
}

// rebuild copies the collection with sorted edits, whose keys have size bytes.
func (v *Collection) rebuild(edits []edit, size int) {
	n := v.Len() + len(edits)
	if !v.C.Spend(work.Copy(n, v.Entries.Bytes()+size)) {
		return
	}
	out := NewPrefixBuilder(seq.Seq{Form: v.Entries.Form}, n)
	takeEdit := func() {
		if e := &edits[0]; !e.remove {
			AdmitEntry(v.C, e.Entry, 0)
			out.Add(e.Entry)
		}
		edits = edits[1:]
	}
	for _, old := range v.Entries.Forward(0, v.Len()) {
		for len(edits) > 0 && bytes.Compare(edits[0].Key, old.Key) < 0 {
			takeEdit()
		}
		if len(edits) == 0 || !bytes.Equal(edits[0].Key, old.Key) {
			out.Add(old)
		}
	}
	for len(edits) > 0 {
		takeEdit()
	}
	v.Entries, v.Changed = out.Flush(), true
}

// prefixBuilder puts many entries before those of a sequence, with little extra memory.
type prefixBuilder struct {
	entries seq.Seq
	added   int
	pending []seq.Entry
}

// NewPrefixBuilder returns a builder for up to n entries.
func NewPrefixBuilder(rest seq.Seq, n int) prefixBuilder {
	return prefixBuilder{entries: rest, pending: make([]seq.Entry, 0, min(n, 2048))}
}

func (b *prefixBuilder) Add(e seq.Entry) {
	if len(b.pending) == cap(b.pending) {
		b.Flush()
	}
	b.pending = append(b.pending, e)
}

// Flush returns the sequence with all added entries.
func (b *prefixBuilder) Flush() seq.Seq {
	b.entries = b.entries.Splice(b.added, b.added, b.pending...)
	b.added, b.pending = b.added+len(b.pending), b.pending[:0]
	return b.entries
}
