package work

import (
	"iter"
	"slices"

	"diskv/internal/data/piece"
)

// A copy of a gigabyte, or its allocation with zeros, outlasts an election timeout. The functions
// and types of this file let memory grow in steps, with pauses between them.

// StepBytes is the length of a step of a long copy.
const StepBytes = 1 << 20

// Grow returns dst with room for n more bytes. The room may hold any bytes. The caller has paid
// for them.
func (b *Budget) Grow(dst []byte, n int) []byte {
	if cap(dst)-len(dst) >= n {
		return dst
	}
	// Doubling copies a large reply less often than append does. The slack is for its last words.
	size := max(2*len(dst), len(dst)+n+min(n/16, StepBytes))
	if most := b.memory.limit/2 + StepBytes; len(dst) >= StepBytes && len(dst)+n <= most && b.memory.limit > 0 {
		size = stepToward(most, len(dst)+n)
	}
	return b.Append(b.allocate(size), dst)
}

// allocate returns an empty buffer, whose room may hold any bytes.
func (b *Budget) allocate(size int) []byte {
	for wait := piece.WaitForRoom(size); wait(); {
		b.Pass(piece.WaitWork)
	}
	return piece.Uncleared(size)
}

// stepToward returns the next capacity for some bytes, of a long buffer that the working memory limits to most. Plain doubling could
// end at twice that, and leave as much garbage again. These steps end at most, and the last one is the longest.
func stepToward(most, need int) int {
	size := most / 4
	if need > size {
		return most
	}
	for size/2 >= need {
		size /= 2
	}
	return size
}

// Fit returns a long buffer without the capacity that [Budget.Grow] has added in vain, because others count only its length.
func (b *Budget) Fit(full []byte) []byte {
	if unused := cap(full) - len(full); unused < 4*StepBytes || unused < len(full)/8 {
		return full
	}
	return b.Append(b.allocate(len(full)+StepBytes/16), full)
}

// Append is the built-in append for bytes that are paid.
func (b *Budget) Append(dst, more []byte) []byte {
	dst = b.Grow(dst, len(more))
	for len(more) > StepBytes {
		dst, more = append(dst, more[:StepBytes]...), more[StepBytes:]
		b.Pass(StepBytes)
	}
	b.Pass(Step + len(more))
	return append(dst, more...)
}

// Insert is [slices.Insert] for bytes that are paid.
func (b *Budget) Insert(dst []byte, at int, more []byte) []byte {
	end := len(dst)
	dst = b.Grow(dst, len(more))[:end+len(more)]
	for ; end-at > StepBytes; end -= StepBytes {
		copy(dst[end-StepBytes+len(more):], dst[end-StepBytes:end])
		b.Pass(StepBytes)
	}
	copy(dst[at+len(more):], dst[at:end])
	copy(dst[at:], more)
	return dst
}

// Pile is a list that never copies more than one chunk when it grows. All chunks but the last
// one are full.
type Pile[T any] [][]T

// Chunks is a [Pile] without its methods, for the fields of structs. Each importer of such a struct would compile them again.
type Chunks[T any] [][]T

// PileOf returns the pile that consists of the chunks.
func PileOf[T any](c *Chunks[T]) *Pile[T] { return (*Pile[T])(c) }

const (
	chunkLength = 1 << 10
	keptChunks  = 4 // by Clear; they wait behind the end of the pile
)

// Add appends an element.
func (p *Pile[T]) Add(v T) { *p.Extend() = v }

// Extend appends a zero element, and returns it. The pointer is valid until the next element.
func (p *Pile[T]) Extend() *T {
	switch n := len(*p); {
	case n == 0:
		*p = append(*p, nil)
	case len((*p)[n-1]) < chunkLength:
	case n < cap(*p) && (*p)[:n+1][n] != nil:
		*p = (*p)[:n+1]
	default:
		*p = append(*p, make([]T, 0, chunkLength))
	}
	last := &(*p)[len(*p)-1]
	n := len(*last)
	*last = slices.Grow(*last, 1)[:n+1] // unused capacity is zero
	return &(*last)[n]
}

// Len returns the number of elements.
func (p *Pile[T]) Len() int {
	if len(*p) == 0 {
		return 0
	}
	return (len(*p)-1)*chunkLength + len((*p)[len(*p)-1])
}

// At returns an element. The pointer is valid until the next Add.
func (p *Pile[T]) At(i int) *T { return &(*p)[i/chunkLength][i%chunkLength] }

// All yields the elements in their order.
func (p *Pile[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, chunk := range *p {
			for i := range chunk {
				if !yield(&chunk[i]) {
					return
				}
			}
		}
	}
}

// Clear removes all elements. It keeps the memory of a short list.
func (p *Pile[T]) Clear() {
	if len(*p) == 0 || len(*p) > keptChunks {
		*p = nil
		return
	}
	for i, chunk := range *p {
		clear(chunk)
		(*p)[i] = chunk[:0]
	}
	*p = (*p)[:1]
}

// Join returns the concatenation of three parts that are paid, with pauses. Unlike
// [Budget.Append] it leaves no slack, so the state may keep the result.
func (b *Budget) Join(head, middle, tail []byte) []byte {
	dst := b.allocate(len(head) + len(middle) + len(tail))
	return b.Append(b.Append(append(dst, head...), middle), tail)
}
