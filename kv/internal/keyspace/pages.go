package keyspace

import (
	"iter"

	"diskv/kv/internal/paged"
)

// MaxFlat is the length of the longest string without pages. The length alone decides, so
// charges may depend on the form of a string.
const MaxFlat = 16 << 10

// Paged reports whether the item is a string in pages.
func (it Item) Paged() bool { return it.Large() != nil && it.Kind() == TypeString }

// Value returns a whole string. It copies one that is longer than MaxFlat, so the caller
// must first check [Item.ValueLen] or spend work for it.
func (it Item) Value() []byte {
	if !it.Paged() {
		return it.Flat()
	}
	return it.Slice(0, it.ValueLen())
}

// Slice returns a range of a string. It copies bytes in pages.
func (it Item) Slice(from, to int) []byte {
	if !it.Paged() {
		return it.Flat()[from:to]
	}
	return it.AppendRange(make([]byte, 0, to-from), from, to)
}

// Parts yields a range of a string without a copy, with the offset of each part.
func (it Item) Parts(from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		if it.Paged() {
			paged.Parts(it.Large(), from, to)(yield)
		} else {
			yield(from, it.Flat()[from:to])
		}
	}
}

// AppendRange appends a range of a string.
func (it Item) AppendRange(dst []byte, from, to int) []byte {
	for _, part := range it.Parts(from, to) {
		dst = append(dst, part...)
	}
	return dst
}
