package piece

import (
	"cmp"
	"slices"
	"sync"

	"diskv/internal/data/seq"
)

// Go's allocator fills each span of pages with objects of one size, never moves them, and frees only empty
// spans. Other numbers would make a [Mover] less useful, but not wrong.
const (
	pageBytes   = 8 << 10
	markedSize  = 512 // spans of objects up to this size end with the collector's marks
	markedBytes = 128
	onePageSize = 1024     // spans of objects up to this size have one page
	maxPerSpan  = 16       // objects above that size
	minShared   = 16       // smaller objects share their places
	maxShared   = 32 << 10 // larger objects have a span of their own
	sizeStep    = 8
)

// allocatedSizes has the size to which the allocator rounds an array, by its length in steps.
var allocatedSizes = sync.OnceValue(func() []uint16 {
	var sizes []uint16
	for len(sizes)*sizeStep <= maxShared {
		size := cap(slices.Grow([]byte(nil), max(len(sizes), 1)*sizeStep))
		for len(sizes)*sizeStep <= size {
			sizes = append(sizes, uint16(size))
		}
	}
	return sizes
})

// Mover empties the sparse spans of the heap, by copying their keys and values into the gaps of other spans.
//
// The owner of the pieces shows it all of them twice. The first time it only counts. After [Mover.Plan] it returns
// copies of those in sparse spans. Pieces may come and go meanwhile. One goroutine at a time may use it.
type Mover struct {
	// Work grows with the time of each call, in units of about 50 ns.
	Work int

	sizes      []uint16
	regions    map[uintptr]*region // a map of all pages would cost cache misses
	used       []*span
	capacities map[uint16]int  // the most objects that a span has shown, by the sizes above onePageSize
	thin       map[uint16]bool // the sizes whose spans are mostly empty
	planned    bool
	plug       []byte // makes the allocation of an unused copy a real one
}

// region holds consecutive pages. A span has the place of its first page.
type region [regionPages]span

const regionPages = 1 << 13

// span is a span of the heap.
type span struct {
	size, objects uint16
	moved         uint16 // objects that have left
	sparse        bool
}

// NewMover returns a mover that has counted nothing.
func NewMover() *Mover {
	return &Mover{sizes: allocatedSizes(), regions: map[uintptr]*region{}, capacities: map[uint16]int{}, thin: map[uint16]bool{}}
}

// spanOf returns the span of an array, the size of its objects, and the index of the array. The span is nil for an array that never moves.
func (m *Mover) spanOf(array []byte) (s *span, size uint16, index int) {
	if cap(array) < minShared || cap(array) > maxShared {
		return nil, 0, 0
	}
	size, at := m.sizes[(cap(array)+sizeStep-1)/sizeStep], addressOf(array)
	for ; size > onePageSize && at%pageBytes != 0; index++ {
		if index == maxPerSpan { // the array is a part of an object
			return nil, 0, 0
		}
		at -= uintptr(size)
	}
	number := at / pageBytes
	r := m.regions[number/regionPages]
	if r == nil {
		r = new(region)
		m.regions[number/regionPages] = r
	}
	return &r[number%regionPages], size, index
}

// capacity returns the number of objects of a size that fit into a span.
func (m *Mover) capacity(size uint16) int {
	switch {
	case size > onePageSize:
		return max(m.capacities[size], pageBytes/int(size), 1)
	case size > markedSize:
		return pageBytes / int(size)
	}
	return (pageBytes - markedBytes) / int(size)
}

// Plan ends the counting. It chooses the emptiest spans whose objects fit into the other spans of their size, and returns
// their bytes. It reads no piece, but takes time in proportion to the heap.
//
// Of a thin size it chooses all spans that are half empty, because the allocator would rarely offer the few others.
func (m *Mover) Plan() (bytes int64) {
	gaps, objects := map[uint16]int{}, map[uint16]int{} // by size
	for _, s := range m.used {
		gaps[s.size] += m.capacity(s.size) - int(s.objects)
		objects[s.size] += int(s.objects)
	}
	for size, n := range objects {
		m.thin[size] = 2*gaps[size] >= 3*n && gaps[size] >= m.capacity(size)
	}
	slices.SortFunc(m.used, func(a, b *span) int { return cmp.Compare(a.objects, b.objects) })
	for _, s := range m.used {
		if capacity := m.capacity(s.size); gaps[s.size] >= capacity {
			gaps[s.size] -= capacity
			s.sparse = true
			bytes += int64(capacity) * int64(s.size)
		} else if m.thin[s.size] && int(s.objects) <= capacity/2 {
			s.sparse = true
		}
	}
	m.used, m.planned = nil, true
	return bytes
}

// visit counts an array, or returns a copy with some capacity if it moves. Otherwise it returns nil.
func (m *Mover) visit(array []byte, capacity int) []byte {
	m.Work++
	s, size, index := m.spanOf(array)
	switch {
	case s == nil:
	case !m.planned:
		m.count(s, size, index)
	case s.sparse && s.size == size:
		s.moved++
		m.Work += 2 + capacity/256
		return append(m.allocate(capacity), array...)
	}
	return nil
}

func (m *Mover) count(s *span, size uint16, index int) {
	if s.size == 0 {
		m.used = append(m.used, s)
	}
	if s.size != size { // the allocator may have given the page another size
		*s = span{size: size}
	}
	s.objects++
	if index > 0 {
		m.capacities[size] = max(m.capacities[size], index+1)
	}
}

const (
	// intactShare is the divisor of a span's capacity for the objects that may have left one that is filled again.
	intactShare = 16
	// maxPlugs bounds the places that one copy passes over.
	maxPlugs = 128
)

// allocate returns an empty array outside the sparse spans.
//
// The allocator offers the gaps of any span, and fills that span before the next one. So a sparse span that is still intact,
// or had few objects, simply stays. In any other one the array becomes garbage, which plugs the gap until the next collection.
func (m *Mover) allocate(capacity int) []byte {
	for plugs := 0; ; plugs++ {
		m.plug = make([]byte, 0, capacity)
		s, size, _ := m.spanOf(m.plug)
		if s == nil || !s.sparse || s.size != size {
			return m.plug
		}
		if int(s.moved) <= m.capacity(size)/intactShare || m.thin[size] || plugs == maxPlugs {
			s.sparse = false
			return m.plug
		}
		m.Work += 1 + capacity/1024
	}
}

// Leaf visits a leaf of a tree. It returns a copy, or nil.
func (m *Mover) Leaf(leaf []byte) []byte { return m.visit(leaf, len(leaf)) }

// Piece visits a piece, without its tree. It returns p, or an equal piece with the same stamp and access bytes. That
// has another tree if the caller gives one.
func (m *Mover) Piece(p Piece, tree *seq.Seq) Piece {
	if w := p.word(); !w.boxed() {
		if memory := m.visit(p.bytes(w.size()), w.size()); memory != nil {
			return small(memory, w)
		}
		return p
	}
	old := p.box()
	key, value := m.visit(old.key, len(old.key)), m.visit(old.value, cap(old.value))
	if key == nil && value == nil && tree == nil {
		return p
	}
	b := *old
	if key != nil {
		b.key = key
	}
	if value != nil {
		b.value = value
	}
	if old.tree != nil { // the old root may lie beside the old box, and keep its key alive
		b.tree = new(*cmp.Or(tree, old.tree))
	}
	return Piece{&b.head}
}
