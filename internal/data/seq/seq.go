// Package seq has the sequence that holds every hash, list, set, sorted set and
// stream.
//
// A sequence is a B+tree with counts. Its leaves hold encoded entries without pointers. A
// change copies one path and returns a new sequence, so the old one serves as snapshot and
// as undo record. Only an [Editor] changes nodes in place. The shape of a tree depends on its
// history, and no function reveals it.
//
// Returned entries alias the sequence and stay valid, but see [Editor.Recycle]. Nobody may change their bytes.
//
// google/btree does not suit collections, because it cannot find an element by rank, and needs a pointer for each element.
package seq

import (
	"fmt"
	"iter"
)

const (
	// LeafBytes and leafEntries limit a leaf, unless it has only one entry.
	LeafBytes   = 1024
	leafEntries = 64
	fanout      = 32
)

// Seq is a sequence of entries. The zero value is empty.
type Seq struct {
	root  node
	taken uint64 // the turn in which an [Editor] has copied the children of the root; 0: never
	taker *byte  // the id of that editor
	// Form belongs to the caller, which may keep the order of the entries in it.
	Form uint8
}

// node is a leaf if it has no children. All leaves have the same depth.
type node struct {
	leaf         []byte // the entries; in an inner node those of its first leaf
	children     []child
	count, bytes int
}

// child repeats facts of its node, which saves a cache miss for each skipped child.
type child struct {
	node  *node
	count int
	head  uint64 // the prefix of the first key, and the marks of an [Editor]
}

// childOf returns the child for a node with at least one entry.
func childOf(n *node) child { return child{n, n.count, n.firstPrefix()} }

// Len returns the number of entries.
func (s *Seq) Len() int { return s.root.count }

// Bytes returns the total [Entry.Size].
func (s *Seq) Bytes() int { return s.root.bytes }

// At returns the entry at an index.
func (s *Seq) At(i int) (e Entry) {
	e.Key, e.Value = s.PartsAt(i)
	return e
}

// PartsAt returns the key and the value at an index. Unlike an [Entry], they stay in registers.
func (s *Seq) PartsAt(i int) (key, value []byte) {
	s.check(i, i+1)
	n := &s.root
	for n.children != nil {
		var k int
		k, i = n.locate(i)
		n = n.children[k].node
	}
	keyAt, valueAt, end := bounds(n.leaf, skip(n.leaf, 0, i))
	return n.leaf[keyAt:valueAt:valueAt], n.leaf[valueAt:end:end]
}

func (s *Seq) check(from, to int) {
	if from < 0 || from > to || to > s.Len() {
		panic(fmt.Sprintf("seq: range %d to %d of %d entries", from, to, s.Len()))
	}
}

// locate returns the child with an index, and the index within it. The end belongs to the
// last child.
func (n *node) locate(i int) (k, within int) {
	children := n.children
	if i > n.count/2 {
		k = len(children) - 1
		for i -= n.count - children[k].count; i < 0; i += children[k].count {
			k--
		}
		return k, i
	}
	for k < len(children)-1 && i >= children[k].count {
		i -= children[k].count
		k++
	}
	return k, i
}

// Forward yields the entries from index from up to, but not including, index to.
func (s *Seq) Forward(from, to int) iter.Seq2[int, Entry] {
	s.check(from, to)
	return func(yield func(int, Entry) bool) { s.root.forward(0, from, to, yield) }
}

// Backward yields the same entries as Forward, the last one first.
func (s *Seq) Backward(from, to int) iter.Seq2[int, Entry] {
	s.check(from, to)
	return func(yield func(int, Entry) bool) { s.root.backward(0, from, to, yield) }
}

// Walk runs Forward or Backward.
func (s *Seq) Walk(from, to int, reverse bool, yield func(int, Entry) bool) {
	s.check(from, to)
	switch {
	case to-from == 1:
		yield(from, s.At(from))
	case reverse:
		s.root.backward(0, from, to, yield)
	default:
		s.root.forward(0, from, to, yield)
	}
}

// forward visits a node whose first entry has the index base.
func (n *node) forward(base, from, to int, yield func(int, Entry) bool) bool {
	if n.children != nil {
		for _, c := range n.children {
			if base >= to {
				break
			}
			if base+c.count > from && !c.node.forward(base, from, to, yield) {
				return false
			}
			base += c.count
		}
		return true
	}
	for i, at := max(from, base), skip(n.leaf, 0, from-base); i < min(to, base+n.count); i++ {
		key, value, end := bounds(n.leaf, at)
		if !yield(i, Entry{n.leaf[key:value:value], n.leaf[value:end:end]}) {
			return false
		}
		at = end
	}
	return true
}

func (n *node) backward(base, from, to int, yield func(int, Entry) bool) bool {
	if n.children != nil {
		base += n.count
		for k := len(n.children) - 1; k >= 0 && base > from; k-- {
			c := n.children[k]
			base -= c.count
			if base < to && base+c.count > from && !c.node.backward(base, from, to, yield) {
				return false
			}
		}
		return true
	}
	var offsets [leafEntries]int
	end := min(to-base, n.count)
	for i := 1; i < end; i++ {
		_, _, offsets[i] = bounds(n.leaf, offsets[i-1])
	}
	for i := end - 1; i >= max(from-base, 0); i-- {
		if e, _ := entryAt(n.leaf, offsets[i]); !yield(base+i, e) {
			return false
		}
	}
	return true
}

// PackedHead is the size of a packed sequence besides [Seq.Bytes].
const PackedHead = 2

// Small reports whether the sequence can be packed.
func (s *Seq) Small() bool { return fitsLeaf(s.Len(), s.Bytes()) }

func fitsLeaf(count, size int) bool { return count <= leafEntries && size <= LeafBytes }

// Pack appends a small sequence as plain bytes.
func (s *Seq) Pack(dst []byte) []byte { return s.root.pack(append(dst, s.Form, byte(s.Len()))) }

func (n *node) pack(dst []byte) []byte {
	if n.children == nil {
		return append(dst, n.leaf...)
	}
	for _, c := range n.children {
		dst = c.node.pack(dst)
	}
	return dst
}

// Borrow returns the sequence of count entries that [Entry.Append] has written, if it is small. It trusts and aliases its input.
func Borrow(form uint8, entries []byte, count int) (_ Seq, small bool) {
	if !fitsLeaf(count, len(entries)) {
		return Seq{}, false
	}
	return Seq{Form: form, root: node{leaf: entries, count: count, bytes: len(entries)}}, true
}

// Unpack is the inverse of Pack. It trusts and aliases its input.
func Unpack(b []byte) Seq {
	return Seq{Form: b[0], root: node{leaf: b[PackedHead:], count: int(b[1]), bytes: len(b) - PackedHead}}
}
