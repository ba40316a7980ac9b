package seq

import "bytes"

// A Bloom filter changes single bits all over its entries. A splice would copy a leaf for each. So an editor also overwrites
// single bytes of the leaves that nobody shares, and remembers the old bytes for the undo.

// patch is the value of a byte before a change.
type patch struct {
	at  *byte
	old byte
}

const patchBytes = 16

// Byte returns a byte in the value of an entry, which the caller may overwrite at once. That has the effects of [Editor.Splice], and
// may also change the entries that s has returned since the last Share.
func (e *Editor) Byte(s *Seq, index, offset int) *byte {
	s.check(index, index+1)
	if s.root.children == nil {
		s.root.leaf = bytes.Clone(s.root.leaf)
		return &s.At(index).Value[offset]
	}
	logged := e.take(s, patchBytes*len(e.patches) > max(maxKept, s.Bytes()))
	leaf, i := privateLeaf(&s.root, index)
	if leaf == nil {
		e.makePrivate(&s.root, index, logged)
		leaf, i = privateLeaf(&s.root, index)
	}
	entry, _ := entryAt(leaf, skip(leaf, 0, i))
	b := &entry.Value[offset]
	if logged {
		e.patches = append(e.patches, patch{b, *b})
	}
	return b
}

// privateLeaf returns the leaf with an index below an owned node, and the index within it. The leaf is nil unless it is private.
func privateLeaf(n *node, i int) (leaf []byte, within int) {
	var head uint64
	for n.children != nil {
		var k int
		k, i = n.locateEvenly(i)
		head = n.children[k].head
		if head&owned == 0 {
			return nil, 0
		}
		n = n.children[k].node
	}
	if head&private == 0 {
		return nil, 0
	}
	return n.leaf, i
}

// locateEvenly is locate for an index before the end. It reads no child if each has one entry.
func (n *node) locateEvenly(i int) (k, within int) {
	if n.count == len(n.children) {
		return i, 0
	}
	return n.locate(i)
}

// makePrivate copies that leaf. Its steps are smaller than the copy, so they do not count as kept.
func (e *Editor) makePrivate(n *node, i int, logged bool) {
	k, i := n.locate(i)
	place := &n.children[k]
	below := e.own(place, logged)
	if below.children == nil {
		below.leaf = bytes.Clone(below.leaf)
		place.head |= private
	} else {
		e.makePrivate(below, i, logged)
	}
	if k == 0 {
		n.leaf = below.leaf
	}
}

// dropPatches forgets the patches of a turn, and frees the memory of a long one.
func (e *Editor) dropPatches() {
	clear(e.patches)
	e.patches = e.patches[:0]
	if max(cap(e.patches), cap(e.steps)) > maxKept/patchBytes {
		e.patches = nil
		e.steps = nil
	}
}
