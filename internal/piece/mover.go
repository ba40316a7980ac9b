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
	regions map[uintptr]*region // a map of all pages would cost cache misses
	plugs   []Piece             // occupy gaps in sparse pages, so that the allocator offers others
}

// region holds consecutive pages.
type region [regionPages]page

const regionPages = 1 << 13

// page is a page of the heap with its number of pieces.
type page struct {
	size, pieces uint16 // the size is 0 for boxes
	sparse       bool
}

// NewMover chooses the pages to empty, given all stamped pieces. A collection must have just
// opened the gaps.
func NewMover(all iter.Seq[Piece]) *Mover {
	m := &Mover{regions: map[uintptr]*region{}}
	var used []*page
	for p := range all {
		at := m.pageOf(p)
		if at.pieces == 0 {
			at.size = uint16(p.allocated())
			used = append(used, at)
		}
		at.pieces++
	}
	markSparse(used)
	return m
}

func (m *Mover) pageOf(p Piece) *page {
	number := p.address() / pageBytes
	r := m.regions[number/regionPages]
	if r == nil {
		r = new(region)
		m.regions[number/regionPages] = r
	}
	return &r[number%regionPages]
}

// markSparse marks the emptiest pages whose pieces fit into the other pages of their size.
func markSparse(pages []*page) {
	gaps := map[uint16]int{} // by size
	for _, p := range pages {
		gaps[p.size] += p.capacity() - int(p.pieces)
	}
	slices.SortFunc(pages, func(a, b *page) int { return cmp.Compare(a.pieces, b.pieces) })
	for _, p := range pages {
		if p.size != 0 && gaps[p.size] >= p.capacity() {
			gaps[p.size] -= p.capacity()
			p.sparse = true
		}
	}
}

func (p *page) capacity() int {
	if p.size > markedSize {
		return pageBytes / int(p.size)
	}
	return (pageBytes - markedBytes) / max(int(p.size), 1)
}

// allocated returns the size to which the allocator has rounded a small piece, or 0 for a box.
func (p Piece) allocated() int {
	if w := p.word(); !w.boxed() {
		return cap(slices.Grow([]byte(nil), w.size()))
	}
	return 0
}

// Moves reports whether a piece lies in a sparse page.
func (m *Mover) Moves(p Piece) bool { return m.pageOf(p).sparse && !p.word().boxed() }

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
