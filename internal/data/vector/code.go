package vector

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// A search in a graph waits for memory most of the time, and needs only the order of distances. So it reads codes, which have a
// quarter of the size. Estimates may differ between processors, and no reply shows one.

// Code is a vector that is rounded to a signed byte for each element. It has no pointer, so many codes can lie in one array.
// An empty code, or one of zeros, gives no estimates.
//
//	 0  scale     float32, of an element
//	 4  square    float32, of the rounded vector's length
//	 8  loss      float32, the square of its distance from the vector
//	32  elements  with zeros up to a whole block
type Code []byte

const scaleAt, squareAt, lossAt, elementsAt = 0, 4, 8, 32

const (
	codeBlock = 64 // bytes; a shorter vector gets no code
	codeRange = 127
	// coarseness is the least ratio between the square of a distance and the losses at which an estimate is useful.
	coarseness = 64
)

// Encode returns the code of a vector. Its length follows from that of the vector.
func Encode(v []byte) Code {
	n, magnitude := len(v)/ElementBytes, uint32(0)
	if n < codeBlock {
		return nil
	}
	for rest := v; len(rest) >= ElementBytes; rest = rest[ElementBytes:] {
		magnitude = max(magnitude, binary.LittleEndian.Uint32(rest)&^(1<<31))
	}
	c, highest := make(Code, elementsAt+(n+codeBlock-1)/codeBlock*codeBlock), math.Float32frombits(magnitude)
	if !(highest > 1e-15 && highest < 1e15) { // the squares must fit
		return c
	}
	elements, scale, factor, loss := c[elementsAt:], highest/codeRange, codeRange/highest, float32(0)
	for i := range n {
		x := at(v, i*ElementBytes) * factor
		rounded := int32(x+codeRange+1.5) - codeRange - 1
		x -= float32(rounded)
		elements[i], loss = byte(rounded), loss+x*x
	}
	square := float32(codeProduct(elements, elements, elements)) * scale * scale
	Append(c[:scaleAt], float64(scale))
	Append(c[:squareAt], float64(square))
	Append(c[:lossAt], float64(loss*scale*scale+square/(1<<20))) // the second part covers the rounding in Estimate
	return c
}

// Estimate returns about the distance between the vectors of two codes. ok is false if these are too close for their codes.
// Meanwhile it loads a later code into the processor's cache, except for the first line. All three have the same length.
func (m Metric) Estimate(a, b, later Code) (d float32, ok bool) {
	if len(a) <= elementsAt || len(b) != len(a) {
		return 0, false
	}
	scale := at(a, scaleAt) * at(b, scaleAt)
	product := float32(codeProduct(a[elementsAt:], b[elementsAt:], later[elementsAt:])) * scale
	d = at(a, squareAt) + at(b, squareAt) - 2*product
	ok = scale > 0 && d > coarseness*(at(a, lossAt)+at(b, lossAt))
	switch m {
	case IP:
		d = 1 - product
	case Cosine:
		d /= 2
	case L2:
	}
	return d, ok
}

// Prefetch begins to load a slice into the processor's cache.
func Prefetch[T any](s []T) {
	prefetch(unsafe.Pointer(unsafe.SliceData(s)), uintptr(len(s))*unsafe.Sizeof(s[0]))
}

func portableCodeProduct(a, b []byte) (sum int32) {
	for i, x := range a {
		sum += int32(int8(x)) * int32(int8(b[i]))
	}
	return sum
}
