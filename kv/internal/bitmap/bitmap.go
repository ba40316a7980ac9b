// Package bitmap treats bytes as a row of bits. Bit 0 is the highest bit of the first byte.
package bitmap

import (
	"crypto/subtle"
	"encoding/binary"
	"math/bits"
)

// Count returns the number of ones from bit from up to bit to. The range may exceed b.
func Count(b []byte, from, to int64) int64 {
	from, to = max(from, 0), min(to, 8*int64(len(b)))
	if from >= to {
		return 0
	}
	b = b[from/8 : (to+7)/8]
	n := -int64(bits.OnesCount8(b[0]>>(8-from%8)) + bits.OnesCount8(b[len(b)-1]<<((to-1)%8+1)))
	ones := func(word []byte) int { return bits.OnesCount64(binary.LittleEndian.Uint64(word)) }
	for ; len(b) >= 64; b = b[64:] { // a shorter step spends most of its time on the slice
		n += int64(ones(b) + ones(b[8:]) + ones(b[16:]) + ones(b[24:]) + ones(b[32:]) + ones(b[40:]) + ones(b[48:]) + ones(b[56:]))
	}
	for ; len(b) >= 8; b = b[8:] {
		n += int64(ones(b))
	}
	for _, x := range b {
		n += int64(bits.OnesCount8(x))
	}
	return n
}

// Find returns the position of the first one or zero in a range as for Count, or -1.
func Find(b []byte, from, to int64, one bool) int64 {
	other := ^uint64(0)
	if one {
		other = 0
	}
	for from, to = max(from, 0), min(to, 8*int64(len(b))); from < to; {
		if x := (b[from/8] ^ byte(other)) << (from % 8); x != 0 {
			from += int64(bits.LeadingZeros8(x))
			if from < to {
				return from
			}
			break
		}
		rest := b[from/8+1:]
		for len(rest) >= 8 && binary.LittleEndian.Uint64(rest) == other {
			rest = rest[8:]
		}
		from = 8 * int64(len(b)-len(rest))
	}
	return -1
}

// And combines src with the start of dst.
func And(dst, src []byte) { combine(dst, src, func(a, b uint64) uint64 { return a & b }) }

// Or combines src with the start of dst.
func Or(dst, src []byte) { combine(dst, src, func(a, b uint64) uint64 { return a | b }) }

// AndNot clears the bits of src in the start of dst.
func AndNot(dst, src []byte) { combine(dst, src, func(a, b uint64) uint64 { return a &^ b }) }

// NotAnd writes the bits that only src has to the start of dst.
func NotAnd(dst, src []byte) { combine(dst, src, func(a, b uint64) uint64 { return b &^ a }) }

// One adds src to a series of strings. once has the bits that exactly one of them has, and seen
// those that any of them has.
func One(once, seen, src []byte) {
	for i, b := range src {
		once[i] = once[i]&^b | b&^seen[i]
		seen[i] |= b
	}
}

// Xor combines src with the start of dst.
func Xor(dst, src []byte) { subtle.XORBytes(dst, dst, src) }

// Not writes the inverse of src to the start of dst.
func Not(dst, src []byte) { combine(dst, src, func(_, b uint64) uint64 { return ^b }) }

func combine(dst, src []byte, op func(a, b uint64) uint64) {
	for ; len(src) >= 8; dst, src = dst[8:], src[8:] {
		binary.LittleEndian.PutUint64(dst, op(binary.LittleEndian.Uint64(dst), binary.LittleEndian.Uint64(src)))
	}
	for i, x := range src {
		dst[i] = byte(op(uint64(dst[i]), uint64(x)))
	}
}
