package jsondoc

import (
	"bytes"
	"math/bits"

	"diskv/internal/data/seq"
)

// The entries of a document, in the order of their keys:
//
//	key               value
//	(empty)           the root
//	id                the tag of the block
//	id 'e'            an element of an array, or a piece of a string; all have the same key
//	id 'e' serial     the name and the value of a member; serials grow with each new member
//	id 'n' name       the serial of that member
//
// Invariants:
//  1. Only the whole value of an entry refers to a block, and each block has one such reference.
//  2. A block has a higher id than the block that refers to it. So it lies behind its reference.
//  3. All pieces of a string but the last one are full.
const (
	sectionElements = 'e'
	sectionNames    = 'n'
	sectionEnd      = 'z'
)

// A value beyond these limits becomes a block, and stays one.
const (
	maxInline  = 2 << 10 // bytes of an array or an object
	maxNumbers = 4096    // elements of an array of numbers, whatever its bytes: a vector stays in one piece
	maxString  = 8 << 10 // bytes
	pieceBytes = 4080    // with its key, a piece takes 4 KiB
)

// shortNumbers are the ids and serials that take one byte. A larger one is a byte for its size, and its
// big-endian bytes. So the bytes have the order of the numbers, and none is the beginning of another.
const shortNumbers = 0xf8

func appendNumber(dst []byte, n uint64) []byte {
	if n < shortNumbers {
		return append(dst, byte(n))
	}
	size := (bits.Len64(n) + 7) / 8
	dst = append(dst, shortNumbers+byte(size-1))
	for i := size - 1; i >= 0; i-- {
		dst = append(dst, byte(n>>(8*i)))
	}
	return dst
}

// readNumber returns the number at the beginning of b, and its size. That is 0 if there is none.
func readNumber(b []byte) (n uint64, size int) {
	if len(b) == 0 {
		return 0, 0
	}
	if b[0] < shortNumbers {
		return uint64(b[0]), 1
	}
	size = int(b[0]-shortNumbers) + 2
	if size > len(b) {
		return 0, 0
	}
	for _, c := range b[1:size] {
		n = n<<8 | uint64(c)
	}
	return n, size
}

// maxKeyBytes is the size of the longest key without a name.
const maxKeyBytes = 19

func appendKey(dst, id []byte, section byte, rest []byte) []byte {
	return append(append(append(dst, id...), section), rest...)
}

// document finds the entries of blocks.
type document struct {
	entries *seq.Seq
	budget  Budget

	// The last result of span, because a command asks for one block several times.
	spanID   []byte
	from, to int
}

// seek pays for the way to an entry.
func (d *document) seek() { d.budget.Spend(32 + 16*bits.Len(uint(d.entries.Len()))) }

func (d *document) at(i int) seq.Entry {
	if i > 0 {
		d.seek()
	}
	return d.entries.At(i)
}

func (d *document) search(id []byte, section byte, rest []byte) (index int, value []byte, found bool) {
	var room [64]byte
	d.seek()
	d.budget.Spend(len(rest))
	return d.entries.Search(appendKey(room[:0], id, section, rest))
}

// span returns the indexes of the elements, pieces or members of a block.
func (d *document) span(id []byte) (from, to int) {
	if !bytes.Equal(id, d.spanID) {
		d.from, _, _ = d.search(id, 0, nil)
		d.to, _, _ = d.search(id, sectionNames, nil)
		d.spanID = id
	}
	return d.from, d.to
}

// member finds the two entries of a member. Without one, nameIndex is the place for its name.
func (d *document) member(id, name []byte) (nameIndex, index int, serial, member []byte) {
	nameIndex, serial, found := d.search(id, sectionNames, name)
	if found {
		index, member, _ = d.search(id, sectionElements, serial)
	}
	return nameIndex, index, serial, member
}

// each visits the values of a range of entries, until visit returns false or the budget ends.
func (d *document) each(from, to int, visit func(value []byte) bool) {
	d.seek()
	d.entries.Walk(from, to, false, func(_ int, e seq.Entry) bool {
		return d.budget.Spend(stepWork+min(len(e.Value), seq.LeafBytes)/8) && visit(e.Value)
	})
}
