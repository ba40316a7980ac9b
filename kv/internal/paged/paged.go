// Package paged keeps a long string as an immutable sequence of pages, so that a change
// copies only the pages that it touches. All pages but the last one are full.
package paged

import (
	"iter"

	"diskv/internal/data/seq"
)

// PageBytes is the length of a full page. With the head of its entry it takes 4 KiB.
const PageBytes = 4<<10 - 3

var zeros [PageBytes]byte

// Len returns the length of the string.
func Len(s *seq.Seq) int {
	if s.Len() == 0 {
		return 0
	}
	return (s.Len()-1)*PageBytes + len(s.At(s.Len()-1).Value)
}

func pagesFor(n int) int { return (n + PageBytes - 1) / PageBytes }

// Parts yields the bytes from offset from up to offset to, page by page, with their offsets.
func Parts(s *seq.Seq, from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for i, e := range s.Forward(from/PageBytes, pagesFor(to)) {
			start := i * PageBytes
			if !yield(max(from, start), e.Value[max(from-start, 0):min(to-start, PageBytes)]) {
				return
			}
		}
	}
}

// Write returns the string with a copy of b at an offset. Zero bytes fill a gap before it.
func Write(s *seq.Seq, offset int, b []byte) *seq.Seq {
	old, end := Len(s), offset+len(b)
	first, last := min(offset, old)/PageBytes, pagesFor(end)
	pages := make([]seq.Entry, last-first)
	var scratch [PageBytes]byte // most writes need only one page
	for i := first; i < last; i++ {
		start := i * PageBytes
		n := min(max(old, end)-start, PageBytes)
		var page []byte
		switch {
		case start >= offset && start+n <= end:
			page = b[start-offset:][:n]
		case start >= old && start+n <= offset:
			page = zeros[:n]
		case len(pages) == 1:
			return new(s.Splice(i, min(last, s.Len()), seq.Entry{Value: patch(scratch[:n], s, i, offset, b)}))
		default:
			page = patch(make([]byte, n), s, i, offset, b)
		}
		pages[i-first].Value = page
	}
	return new(s.Splice(first, min(last, s.Len()), pages...))
}

// patch fills a zeroed page with page i of s, and then with its part of a write.
func patch(page []byte, s *seq.Seq, i, offset int, b []byte) []byte {
	if i < s.Len() {
		copy(page, s.At(i).Value)
	}
	if at := offset - i*PageBytes; at < len(page) {
		copy(page[max(at, 0):], b[max(-at, 0):])
	}
	return page
}
