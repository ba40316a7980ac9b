package hnsw

import (
	"math"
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
	if *h = (*h)[:len(*h)-1]; len(*h) > 0 {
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
}

func (s *nodeSet) reset() {
	if clear(s.slots); s.slots == nil {
		s.slots = make([]uint32, 1<<11)
	}
	s.n = 0
}

// add reports whether a node is new.
func (s *nodeSet) add(n uint32) bool {
	mask := uint64(len(s.slots) - 1)
	i := uint64(n) * 0x9e3779b97f4a7c15 >> 32 & mask
	for ; s.slots[i] != 0; i = (i + 1) & mask {
		if s.slots[i] == n+1 {
			return false
		}
	}
	s.slots[i] = n + 1
	if s.n++; 2*s.n > len(s.slots) {
		old := s.slots
		*s = nodeSet{slots: make([]uint32, 4*len(old))}
		for _, slot := range old {
			if slot != 0 {
				s.add(slot - 1)
			}
		}
	}
	return true
}

// table has a row for each node. A copy of it is a snapshot once share has followed.
type table[T any] struct {
	width  int // of a row
	chunks []*chunk[T]
	owned  []uint64 // for each chunk, a bit for each page that no snapshot has; empty after share
}

// An insertion changes rows all over the table, so pages are small.
const pageRows, chunkPages = 8, 64

type chunk[T any] [chunkPages][]T

func (t *table[T]) row(n uint32) []T {
	from := int(n%pageRows) * t.width
	return t.chunks[n/pageRows/chunkPages][n/pageRows%chunkPages][from : from+t.width]
}

// edit returns a row for a change. That may be the row after the last one.
func (t *table[T]) edit(n uint32) []T {
	c, p := int(n/pageRows/chunkPages), n/pageRows%chunkPages
	if len(t.owned) == 0 {
		t.chunks, t.owned = slices.Clone(t.chunks), make([]uint64, len(t.chunks))
	}
	if c == len(t.chunks) {
		t.chunks, t.owned = append(t.chunks, new(chunk[T])), append(t.owned, 0)
	} else if t.owned[c] == 0 {
		t.chunks[c] = new(*t.chunks[c])
	}
	if t.owned[c]&(1<<p) == 0 {
		page := make([]T, pageRows*t.width)
		copy(page, t.chunks[c][p])
		t.chunks[c][p] = page
		t.owned[c] |= 1 << p
	}
	return t.row(n)
}

func (t *table[T]) share() { t.owned = nil }
