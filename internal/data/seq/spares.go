package seq

import "slices"

// An edit copies a leaf of up to a kilobyte to change a few bytes of it. Left to the collector, the old leaves
// are most of the garbage of a server, and each new one lies in memory that no cache holds. So an editor keeps the
// arrays that it has replaced, and a later turn fills them again.

// spares holds unused arrays, by the size classes of the allocator. The zero value is ready.
// It has no methods, which each importer would compile again.
type spares[T any] struct {
	free    [classSteps + 1][][]T // by capacity, in steps
	retired [][]T                 // in the present turn, which may still read them or return to them
}

const (
	classSteps = 64
	maxFree    = 32  // arrays of a class
	maxRetired = 128 // an index replaces a leaf for each word of a document
)

// classes rounds the lengths of arrays up to those that the allocator would provide anyway.
type classes struct {
	shift    uint                // a step has 1<<shift elements
	capacity [classSteps + 1]int // by length, in steps
}

var (
	leafClasses  = classesOf[byte](4) // up to LeafBytes
	childClasses = classesOf[child](0)
)

func classesOf[T any](shift uint) *classes {
	c := &classes{shift: shift}
	for steps := range c.capacity {
		c.capacity[steps] = min(cap(slices.Grow([]T(nil), steps<<shift)), classSteps<<shift)
	}
	return c
}

// takeArray returns an empty array with room for n elements. A nil s allocates it.
func takeArray[T any](s *spares[T], c *classes, n int) []T {
	steps := (n + 1<<c.shift - 1) >> c.shift
	if s == nil || steps > classSteps {
		return make([]T, 0, n)
	}
	list := &s.free[c.capacity[steps]>>c.shift]
	last := len(*list) - 1
	if last < 0 {
		return make([]T, 0, c.capacity[steps])
	}
	array := (*list)[last]
	(*list)[last], *list = nil, (*list)[:last]
	return array
}

// retire notes an array that only earlier versions of a sequence have.
func retire[T any](s *spares[T], array []T) {
	if len(s.retired) < maxRetired {
		s.retired = append(s.retired, array)
	}
}

// recycle frees the retired arrays.
func recycle[T any](s *spares[T], c *classes) {
	for _, array := range s.retired {
		if steps := cap(array) >> c.shift; steps <= classSteps && c.capacity[steps] == cap(array) && len(s.free[steps]) < maxFree {
			s.free[steps] = append(s.free[steps], array[:0])
		}
	}
	forgetRetired(s)
}

// forgetRetired leaves the retired arrays as they are.
func forgetRetired[T any](s *spares[T]) {
	if len(s.retired) > 0 {
		clear(s.retired)
		s.retired = s.retired[:0]
	}
}
