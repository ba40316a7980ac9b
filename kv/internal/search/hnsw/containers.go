package hnsw

import (
	"math"
	"math/bits"
	"slices"
)

// candidate is a node with its distance, in the order of that distance.
type candidate uint64

func candidateOf(distance float32, n uint32) candidate {
	bits := math.Float32bits(distance)
	return candidate(bits^(uint32(int32(bits)>>31)|1<<31))<<32 | candidate(n)
}

func (c candidate) node() uint32 { return uint32(c) }

// nearer compares only the distances.
func (c candidate) nearer(other candidate) bool { return c>>32 < other>>32 }

// heap has its least element first.
type heap []candidate

func (h *heap) push(c candidate) {
	*h = append(*h, c)
	all, i := *h, len(*h)-1
	for ; i > 0 && c < all[(i-1)/2]; i = (i - 1) / 2 {
		all[i] = all[(i-1)/2]
	}
	all[i] = c
}

func (h *heap) pop() candidate {
	first, last := (*h)[0], (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	if len(*h) > 0 {
		h.replaceFirst(last)
	}
	return first
}

func (h *heap) replaceFirst(c candidate) {
	all, i := *h, 0
	for child := 1; child < len(all); i, child = child, 2*child+1 {
		if child+1 < len(all) && all[child+1] < all[child] {
			child++
		}
		if c <= all[child] {
			break
		}
		all[i] = all[child]
	}
	all[i] = c
}

// nodeSet is a hash table, because a mark for each node of a large graph would take longer to clear than a search takes.
type nodeSet struct {
	slots []uint32 // a node plus 1, or 0
	n     int
	fresh []uint32
}

func (s *nodeSet) reset() {
	clear(s.slots)
	if s.slots == nil {
		s.slots = make([]uint32, 1<<12)
	}
	s.n = 0
}

// add returns the nodes that are new, until the next call. Processors cannot guess which those are, so no branch depends on it.
func (s *nodeSet) add(nodes ...uint32) (fresh []uint32) {
	for 2*(s.n+len(nodes)) > len(s.slots) {
		s.grow()
	}
	s.fresh = append(s.fresh[:0], nodes...)
	count := 0
	for _, n := range nodes {
		slot := s.find(n + 1)
		s.fresh[count] = n
		count += int((uint64(*slot) - 1) >> 63)
		*slot = n + 1
	}
	s.n += count
	return s.fresh[:count]
}

// find returns the slot with a value, or else the empty one for it.
func (s *nodeSet) find(value uint32) *uint32 {
	for i := uint64(value) * 0x9e3779b97f4a7c15 >> 32; ; i++ {
		if slot := &s.slots[i&uint64(len(s.slots)-1)]; uint64(*slot)*uint64(*slot^value) == 0 {
			return slot
		}
	}
}

func (s *nodeSet) grow() {
	old := s.slots
	s.slots = make([]uint32, 4*len(old))
	for _, value := range old {
		if value != 0 {
			*s.find(value) = value
		}
	}
}

// table has numbered rows. A copy of it is a snapshot once shareRows has followed.
// It has no methods, which each importer would compile again.
type table[T any] struct {
	width  int // of a row
	shift  int // a page has 1<<shift rows
	chunks []*chunk[T]
	owned  []uint64 // for each chunk, a bit for each page that no snapshot has; empty after shareRows
}

// newTable returns a table whose pages have at most some rows, and at least one.
func newTable[T any](width, pageRows int) table[T] {
	return table[T]{width: width, shift: bits.Len(uint(pageRows / 2))}
}

const chunkPages = 64

type chunk[T any] [chunkPages][]T

// locate returns the page of a row, and its offset there.
func locate[T any](t *table[T], n uint32) (page uint32, from int) {
	page = n >> (t.shift & 31)
	return page, int(n-page<<(t.shift&31)) * t.width
}

func rowOf[T any](t *table[T], n uint32) []T {
	page, from := locate(t, n)
	return t.chunks[page/chunkPages][page%chunkPages][from : from+t.width]
}

// editRow returns a row for a change. That may be the row after the last one.
func editRow[T any](t *table[T], n uint32) []T {
	number, from := locate(t, n)
	c, p := int(number/chunkPages), number%chunkPages
	if len(t.owned) == 0 {
		t.chunks, t.owned = slices.Clone(t.chunks), make([]uint64, len(t.chunks))
	}
	if c == len(t.chunks) {
		t.chunks, t.owned = append(t.chunks, new(chunk[T])), append(t.owned, 0)
	} else if t.owned[c] == 0 {
		t.chunks[c] = new(*t.chunks[c])
	}
	if old := t.chunks[c][p]; t.owned[c]&(1<<p) == 0 || from == len(old) {
		page := make([]T, max(t.width<<min(t.shift, bits.Len32(n)), len(old))) // the first page grows, so that a small graph stays small
		copy(page, old)
		t.chunks[c][p] = page
		t.owned[c] |= 1 << p
	}
	return rowOf(t, n)
}

func shareRows[T any](t *table[T]) { t.owned = nil }
