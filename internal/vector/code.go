package vector

import "math"

// A search in a graph waits for memory most of the time, and needs only the order of distances. So it reads codes, which have a
// quarter of the size. Estimates may differ between processors, and no reply shows one.

// Code is a vector that is rounded to a signed byte for each element. The zero value gives no estimates.
type Code struct {
	elements []byte  // with zeros up to a whole block
	scale    float32 // of an element
	square   float32 // of the rounded vector's length
	loss     float32 // the square of its distance from the vector
}

const (
	codeBlock = 64 // bytes; a shorter vector gets no code
	codeRange = 127
	// coarseness is the least ratio between the square of a distance and the losses at which an estimate is useful.
	coarseness = 64
)

// Encode returns the code of a vector.
func Encode(v []byte) (c Code) {
	n, highest := len(v)/ElementBytes, float32(0)
	if n < codeBlock {
		return c
	}
	for i := range n {
		highest = max(highest, math.Float32frombits(math.Float32bits(at(v, i*ElementBytes))&^(1<<31)))
	}
	if !(highest > 1e-15 && highest < 1e15) { // the squares must fit
		return c
	}
	c = Code{elements: make([]byte, (n+codeBlock-1)/codeBlock*codeBlock), scale: highest / codeRange}
	factor := codeRange / highest
	for i := range n {
		x := at(v, i*ElementBytes) * factor
		rounded := int32(x+codeRange+1.5) - codeRange - 1
		x -= float32(rounded)
		c.elements[i], c.loss = byte(rounded), c.loss+x*x
	}
	c.square = float32(codeProduct(c.elements, c.elements)) * c.scale * c.scale
	c.loss = c.loss*c.scale*c.scale + c.square/(1<<20) // the second part covers the rounding in Estimate
	return c
}

// Estimate returns about the distance between the vectors of two codes. ok is false if these are too close for their codes.
func (m Metric) Estimate(a, b *Code) (d float32, ok bool) {
	if a.elements == nil || b.elements == nil {
		return 0, false
	}
	product := float32(codeProduct(a.elements, b.elements[:len(a.elements)])) * a.scale * b.scale
	d = a.square + b.square - 2*product
	ok = d > coarseness*(a.loss+b.loss)
	switch m {
	case IP:
		d = 1 - product
	case Cosine:
		d /= 2
	case L2:
	}
	return d, ok
}

// Prefetch begins to load the code into the processor's cache.
func (c *Code) Prefetch() { prefetch(c.elements) }

func portableCodeProduct(a, b []byte) (sum int32) {
	for i, x := range a {
		sum += int32(int8(x)) * int32(int8(b[i]))
	}
	return sum
}
