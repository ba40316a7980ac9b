// Package vector measures distances between vectors, with the same bits on every processor.
//
// A script can store the result of a search, so members on different processors must agree on it. A plain loop does
// not: arm64 fuses a product with the following sum, and each width of registers adds in another order. So the order is
// fixed here. Element i goes to partial sum i mod 32, each product is rounded before it is added, and the sums are folded
// by halves. The kernels for AVX2 and NEON and the portable loop all follow it.
//
// A vector is a slice of little-endian float32, which need not be aligned.
package vector

import (
	"encoding/binary"
	"math"
)

const (
	// ElementBytes is the size of an element.
	ElementBytes = 4

	lanes      = 32
	blockBytes = lanes * ElementBytes
)

// Metric is a kind of distance.
type Metric uint8

// The metrics.
const (
	L2     Metric = iota // the square of the Euclidean distance
	IP                   // 1 minus the inner product
	Cosine               // the same, after [Normalize]
)

// Distance returns the distance between two vectors of equal length. It is infinite where the arithmetic gives no number.
func (m Metric) Distance(a, b []byte) float32 {
	var d float32
	if m == L2 {
		d = squares(a, b)
	} else {
		d = 1 - dot(a, b)
	}
	if math.IsNaN(float64(d)) {
		return float32(math.Inf(1))
	}
	return d
}

// Normalize scales a vector to length 1, unless it has no direction.
func Normalize(v []byte) {
	sum := 0.0
	for i := 0; i < len(v); i += ElementBytes {
		x := float64(at(v, i))
		sum += float64(x * x)
	}
	length := math.Sqrt(sum)
	for i := 0; i < len(v) && length > 0; i += ElementBytes {
		Append(v[:i], float64(at(v, i))/length)
	}
}

// Append adds an element.
func Append(v []byte, x float64) []byte {
	return binary.LittleEndian.AppendUint32(v, math.Float32bits(float32(x)))
}

func at(v []byte, offset int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(v[offset:]))
}

type sums [lanes]float32

func dot(a, b []byte) float32 {
	var s sums
	done := productBlocks(&s, a, b[:len(a)])
	s.addProducts(a[done:], b[done:])
	return s.fold()
}

func squares(a, b []byte) float32 {
	var s sums
	done := squareBlocks(&s, a, b[:len(a)])
	s.addSquares(a[done:], b[done:])
	return s.fold()
}

// The conversions forbid the compiler to fuse two operations.

func (s *sums) addProducts(a, b []byte) {
	for i := 0; i < len(a); i += ElementBytes {
		s[i/ElementBytes%lanes] += float32(at(a, i) * at(b, i))
	}
}

func (s *sums) addSquares(a, b []byte) {
	for i := 0; i < len(a); i += ElementBytes {
		d := at(a, i) - at(b, i)
		s[i/ElementBytes%lanes] += float32(d * d)
	}
}

func (s *sums) fold() float32 {
	for half := lanes / 2; half > 0; half /= 2 {
		for i := range half {
			s[i] += s[i+half]
		}
	}
	return s[0]
}
