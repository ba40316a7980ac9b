package lua

import "math/bits"

// Most scripts make a few small tables and functions, and end within microseconds. Allocating and collecting these
// costs more than the script. So a run takes its first objects from the previous run, which has zeroed them.
//
// Each spare is an allocation of its own. In one block, a live table would keep its dead neighbours and their contents
// in memory, although a walk has taken them out of the count. For the same reason a walk drops all spares.

const (
	spareClasses = 5  // the sizes are 1, 2, 4, 8 and 16 elements
	maxSpares    = 32 // of one type and size
)

// spares is the memory that runs pass on to each other. Between two runs it is all zero.
type spares struct {
	tables    pool[Table]
	functions pool[Function]
	buffers   pool[Buffer]
	values    pool[Value]
	nodes     pool[node]
}

// reclaim zeroes the objects of a run that has ended.
func (s *spares) reclaim() {
	reclaimSpares(&s.tables)
	reclaimSpares(&s.functions)
	reclaimSpares(&s.buffers)
	reclaimSpares(&s.values)
	reclaimSpares(&s.nodes)
}

// drop leaves all objects to their users and to Go's collector.
func (s *spares) drop() { *s = spares{} }

// pool lends short slices. Class i has those of 1<<i elements. It has no methods, which each importer would compile again.
type pool[T any] struct {
	lent    [spareClasses]uint8 // so many of the first slices are in use
	classes [spareClasses][][]T
}

// takeSpares returns n zero elements, which are valid until reclaim.
func takeSpares[T any](p *pool[T], n int) []T {
	class := bits.Len(uint(n - 1))
	if class >= spareClasses || p.lent[class] == maxSpares {
		return make([]T, n)
	}
	next := int(p.lent[class])
	if next == len(p.classes[class]) {
		p.classes[class] = append(p.classes[class], make([]T, 1<<class))
	}
	p.lent[class]++
	return p.classes[class][next][:n:n]
}

// oneSpare is takeSpares for a single object.
func oneSpare[T any](p *pool[T]) *T { return &takeSpares(p, 1)[0] }

func reclaimSpares[T any](p *pool[T]) {
	for class, n := range p.lent {
		for i := range n {
			clear(p.classes[class][i])
		}
	}
	clear(p.lent[:])
}
