package vector

import (
	"encoding/binary"
	"math"
)

// Element is a type in which clients send the elements of a vector.
type Element uint8

// The types.
const (
	Float32 Element = iota
	Float64
	Float16
	BFloat16
	Int8
	Uint8
)

// Bytes returns the size of one element.
func (e Element) Bytes() int {
	return [...]int{Float32: 4, Float64: 8, Float16: 2, BFloat16: 2, Int8: 1, Uint8: 1}[e]
}

// Convert appends whole little-endian elements of this type to a vector.
func (e Element) Convert(v, blob []byte) []byte {
	if e == Float32 {
		return append(v, blob...)
	}
	for size := e.Bytes(); len(blob) >= size; blob = blob[size:] {
		v = Append(v, e.first(blob))
	}
	return v
}

func (e Element) first(blob []byte) float64 {
	switch e {
	case Float64:
		return math.Float64frombits(binary.LittleEndian.Uint64(blob))
	case Float16:
		return half(binary.LittleEndian.Uint16(blob))
	case BFloat16:
		return float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(blob)) << 16))
	case Int8:
		return float64(int8(blob[0]))
	case Uint8:
		return float64(blob[0])
	}
	return float64(at(blob, 0))
}

// half decodes a binary16 of IEEE 754.
func half(bits uint16) (x float64) {
	switch exponent, fraction := int(bits>>10&31), float64(bits&1023); {
	case exponent == 0:
		x = math.Ldexp(fraction, -24)
	case exponent < 31:
		x = math.Ldexp(1024+fraction, exponent-25)
	case fraction == 0:
		x = math.Inf(1)
	default:
		x = math.NaN()
	}
	if bits>>15 != 0 {
		return -x
	}
	return x
}
