package seq

import "bytes"

// Builder inserts any number of entries at one position of a sequence. It copies each entry
// at once, and no call takes longer than the copy and a few hundred microseconds.
type Builder struct {
	result Seq
	at     int // the position of the writer's leaves in result
	writer leafWriter
}

// graftLeaves is the number of leaves that a Builder collects before they join the tree.
const graftLeaves = fanout * fanout

// Insert returns a builder whose entries will begin at an index. The joiner may be nil.
func (s *Seq) Insert(at int, joiner Joiner) *Builder {
	s.check(at, at)
	return &Builder{result: *s, at: at, writer: leafWriter{joiner: joiner}}
}

// Add puts an entry with copies of a key and a value after the entries added so far.
func (b *Builder) Add(key, value []byte) {
	b.writer.add(key, value)
	if len(b.writer.leaves) >= graftLeaves {
		b.graft()
	}
}

// Seq returns the sequence with all added entries.
func (b *Builder) Seq() Seq {
	b.writer.closeLeaf()
	b.graft()
	return b.result
}

func (b *Builder) graft() {
	if len(b.writer.leaves) == 0 {
		return
	}
	before := b.result.Len()
	b.result = b.result.withRoots(b.result.root.splice(nil, b.at, b.at, nil, b.writer.leaves))
	b.at += b.result.Len() - before
	b.writer.leaves = b.writer.leaves[:0]
}

// FromEncoded returns a sequence with copies of the entries that [Entry.Append] has written. It trusts its input.
func FromEncoded(form uint8, entries []byte) Seq {
	empty := Seq{Form: form}
	return empty.Append(Cut(entries))
}

// Leaves are entries that are ready to join a sequence.
type Leaves struct{ leaves []child }

// Append returns the sequence with some leaves at its end. It takes no time for each of their entries.
func (s *Seq) Append(l Leaves) Seq {
	b := Builder{result: *s, at: s.Len(), writer: leafWriter{leaves: l.leaves}}
	b.graft()
	return b.result
}

// Cut returns copies of the entries that [Entry.Append] has written. It trusts its input.
func Cut(entries []byte) (l Leaves) {
	for len(entries) > 0 {
		end, count := skip(entries, 0, 1), 1
		for end < len(entries) {
			next := skip(entries, end, 1)
			if !fitsLeaf(count+1, next) {
				break
			}
			end = next
			count++
		}
		l.leaves = appendLeaf(l.leaves, bytes.Clone(entries[:end]), count)
		entries = entries[end:]
	}
	return l
}

// leafWriter packs entries into full leaves.
type leafWriter struct {
	joiner Joiner
	leaves []child
	open   []byte // the entries of the next leaf; reused
	count  int    // entries in open
}

func (w *leafWriter) add(key, value []byte) {
	size := SizeOf(len(key), len(value))
	if !fitsLeaf(w.count+1, len(w.open)+size) {
		w.closeLeaf()
	}
	if size > LeafBytes {
		w.leaves = appendLeaf(w.leaves, encodeAlone(key, value, w.joiner), 1)
		return
	}
	w.open = appendEntry(w.open, key, value)
	w.count++
}

// addEncoded adds count entries of one leaf. It shares the memory of a large entry.
func (w *leafWriter) addEncoded(b []byte, count int) {
	if len(b) > LeafBytes {
		w.closeLeaf()
		w.leaves = appendLeaf(w.leaves, b, count)
		return
	}
	if !fitsLeaf(w.count+count, len(w.open)+len(b)) {
		end := 0
		for next := skip(b, 0, 1); fitsLeaf(w.count+1, len(w.open)+next); next = skip(b, end, 1) {
			end, w.count, count = next, w.count+1, count-1
		}
		w.open, b = append(w.open, b[:end]...), b[end:]
		w.closeLeaf()
	}
	w.open = append(w.open, b...)
	w.count += count
}

func (w *leafWriter) closeLeaf() {
	w.leaves = appendLeaf(w.leaves, bytes.Clone(w.open), w.count)
	w.open, w.count = w.open[:0], 0
}
