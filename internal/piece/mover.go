package piece

import (
	"cmp"
	"iter"
	"slices"
)

// Go's allocator fills each page with objects of one size, never moves them, and frees only empty
// pages. Other numbers would make a [Mover] less useful, but not wrong.
const (
	pageBytes   = 8 << 10
	markedSize  = 512 // pages of objects up to this size end with the collector's marks
	markedBytes = 128
)

// Mover copies small pieces from sparse pages of the heap into the gaps of the other pages. Any
// goroutine may use it beside the owner of the pieces.
type Mover struct {
	sparse map[uintptr]bool // by number of the page
	plugs  []Piece          // occupy gaps in sparse pages, so that the allocator offers others
}

// page is a page of the heap with its number of pieces.
type page struct {
	number       uintptr
	size, pieces int
}

// NewMover chooses the pages to empty, given all stamped pieces. A collection must have just
// opened the gaps.
func NewMover(all iter.Seq[Piece]) *Mover {
	var pages []page
	index := map[uintptr]int{}
	for p := range all {
		number := p.address() / pageBytes
		i, known := index[number]
		if !known {
			i = len(pages)
			index[number] = i
			pages = append(pages, page{number: number, size: p.allocated()})
		}
		pages[i].pieces++
	}
	return &Mover{sparse: sparsePages(pages)}
}

// sparsePages returns the emptiest pages whose pieces fit into the other pages of their size.
func sparsePages(pages []page) map[uintptr]bool {
	gaps := map[int]int{} // by size
	for _, p := range pages {
		gaps[p.size] += p.capacity() - p.pieces
	}
	slices.SortFunc(pages, func(a, b page) int { return cmp.Or(a.pieces-b.pieces, cmp.Compare(b.number, a.number)) })
	sparse := map[uintptr]bool{}
	for _, p := range pages {
		if p.size != 0 && gaps[p.size] >= p.capacity() {
			gaps[p.size] -= p.capacity()
			sparse[p.number] = true
		}
	}
	return sparse
}

func (p page) capacity() int {
	if p.size > markedSize {
		return pageBytes / p.size
	}
	return (pageBytes - markedBytes) / max(p.size, 1)
}

// allocated returns the size to which the allocator has rounded a small piece, or 0 for a box.
func (p Piece) allocated() int {
	if w := p.word(); !w.boxed() {
		return cap(slices.Grow([]byte(nil), w.size()))
	}
	return 0
}

// Moves reports whether a piece lies in a sparse page.
func (m *Mover) Moves(p Piece) bool { return m.sparse[p.address()/pageBytes] && !p.word().boxed() }

// Copy returns a copy of a piece that moves. It lacks the access bytes, which only the owner may read.
func (m *Mover) Copy(p Piece) Piece {
	w := p.word()
	for {
		memory := make([]byte, w.size())
		q := small(memory, w)
		if !m.Moves(q) {
			copy(memory[headBytes:], p.bytes(len(memory))[headBytes:])
			return q
		}
		m.plugs = append(m.plugs, q)
	}
}
