package kv

import (
	"bytes"
	"iter"

	"diskv/internal/paged"
	"diskv/internal/seq"
)

const (
	// maxFlat is the length of the longest string without pages. The length alone decides, so
	// charges may depend on the form of a string.
	maxFlat = 16 << 10

	// workPages is the work to copy the pages at both ends of a write, and their paths.
	workPages = 2 * paged.PageBytes
)

// paged reports whether the item is a string in pages.
func (it item) paged() bool { return it.large() != nil && it.kind() == TypeString }

// value returns a whole string. It copies one that is longer than maxFlat, so the caller
// must first check [item.valueLen] or spend work for it.
func (it item) value() []byte {
	if !it.paged() {
		return it.flat()
	}
	return it.slice(0, it.valueLen())
}

// slice returns a range of a string. It copies bytes in pages.
func (it item) slice(from, to int) []byte {
	if !it.paged() {
		return it.flat()[from:to]
	}
	return it.appendRange(make([]byte, 0, to-from), from, to)
}

// parts yields a range of a string without a copy, with the offset of each part.
func (it item) parts(from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		if it.paged() {
			paged.Parts(it.large(), from, to)(yield)
		} else {
			yield(from, it.flat()[from:to])
		}
	}
}

func (it item) appendRange(dst []byte, from, to int) []byte {
	for _, part := range it.parts(from, to) {
		dst = append(dst, part...)
	}
	return dst
}

// equals reports whether a string has the bytes of b.
func (it item) equals(b []byte) bool {
	if it.valueLen() != len(b) {
		return false
	}
	for offset, part := range it.parts(0, len(b)) {
		if !bytes.HasPrefix(b[offset:], part) {
			return false
		}
	}
	return true
}

// overwrite stores the string old, which may be the zero item, with b at an offset. Zero
// bytes fill a gap. The caller has checked the new length. It returns the new string, or old
// if the command must stop.
func (c *call) overwrite(key []byte, old item, offset int, b []byte) item {
	length := old.valueLen()
	n := max(length, offset+len(b))
	work := n
	if n > maxFlat {
		work = workPages + len(old.flat()) + max(offset-length, 0) + len(b)
	}
	if !c.spend(workAgain + len(key) + work) {
		return old
	}
	var it item
	if n <= maxFlat {
		it = newItemOf(TypeString, key, n, old.expiry())
		copy(it.flat(), old.flat())
		copy(it.flat()[offset:], b)
	} else {
		pages := old.large()
		if pages == nil {
			pages = paged.Write(new(seq.Seq), 0, old.flat())
		}
		it = newLarge(TypeString, key, paged.Write(pages, offset, b), old.expiry())
	}
	it.piece.MarkEdited()
	c.s.noteEffect(witness(nil, b) ^ uint64(offset)<<32)
	c.put(it)
	return it
}
