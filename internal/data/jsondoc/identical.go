package jsondoc

import (
	"bytes"

	"diskv/internal/data/seq"
)

// Identical reports whether two versions of a value are stored in the same way, and then returns about their size in bytes.
// Unlike [Equal] it copies nothing, and skips the parts of a long string that both documents share. It may return false
// for equal values. The caller pays for the bytes.
func Identical(a, b Node) (size int, same bool) {
	tag := a.encoded[0]
	if !isBlock(tag) {
		return len(a.encoded), bytes.Equal(a.encoded, b.encoded)
	}
	if tag != b.encoded[0] || tag == tagObjectBlock {
		return 0, false
	}
	from, to := a.d.span(a.id())
	first, end := b.d.span(b.id())
	if to-from != end-first {
		return 0, false
	}
	if tag == tagStringBlock {
		return (to - from) * pieceBytes, seq.EqualValues(a.d.entries, from, b.d.entries, first, to-from)
	}
	others := b.d.entries.Cursor(first, end)
	for _, element := range a.Elements() {
		n, ok := Identical(element, Node{b.d, others.Value})
		size += n
		if !ok {
			break
		}
		others.Next()
	}
	return size, !others.Valid()
}
