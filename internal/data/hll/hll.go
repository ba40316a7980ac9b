// Package hll estimates the number of distinct elements with HyperLogLog. Its sketches have
// the byte format, the hash and the estimates of Redis, on every processor.
//
//	"HYLL" | encoding (1) | unused (3) | cached count (8) | registers
//
// The cached count is little-endian, and invalid if its highest bit is set. The dense encoding, 0,
// has six bits for each of the 16,384 registers, the lowest bits first. The sparse one, 1, has runs:
// 00llllll or 01llllll llllllll for l+1 zeros, and 1vvvvvll for l+1 times the value v+1.
//
// Clients can overwrite any byte of a sketch, so no function trusts or changes one.
package hll

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/bits"
)

const (
	magic      = "HYLL"
	encodingAt = 4
	cacheAt    = 8
	headSize   = 16
	staleBit   = 0x80 // in the last byte of the head: the cached count is invalid

	dense  = 0
	sparse = 1

	indexBits = 14
	registers = 1 << indexBits
	maxRank   = 64 - indexBits + 1
	denseSize = headSize + registers/4*3

	// MaxSize is the size of the longest valid sketch.
	MaxSize = headSize + 2*registers
)

// Sketch is an encoded HyperLogLog with a valid head. Its sparse registers may be corrupt;
// methods then return false.
type Sketch []byte

// New returns a sketch without elements.
func New() Sketch {
	s := append(make(Sketch, 0, headSize+2), magic...)[:headSize]
	s[encodingAt], s[headSize-1] = sparse, staleBit
	return appendZeros(s, registers)
}

// Parse checks the head of a sketch.
func Parse(b []byte) (Sketch, bool) {
	if len(b) < headSize || string(b[:len(magic)]) != magic {
		return nil, false
	}
	return b, b[encodingAt] == sparse || b[encodingAt] == dense && len(b) == denseSize
}

// Dense reports whether the sketch has six bits for each register, instead of runs.
func (s Sketch) Dense() bool { return s[encodingAt] == dense }

// Add returns the sketch with more elements, or nil if they change no register.
// [Registers.Encode] explains sparseLimit.
func (s Sketch) Add(elements iter.Seq[[]byte], sparseLimit int) (next Sketch, ok bool) {
	if s.Dense() {
		return s.addDense(elements), true
	}
	var r Registers
	if !r.Merge(s) {
		return nil, false
	}
	changed := false
	for element := range elements {
		if i, rank := locate(element); rank > r[i] {
			r[i], changed = rank, true
		}
	}
	if !changed {
		return nil, true
	}
	return r.Encode(s, sparseLimit), true
}

func (s Sketch) addDense(elements iter.Seq[[]byte]) (next Sketch) {
	for element := range elements {
		at, quad, raised := s.PatchDense(element)
		if !raised {
			continue
		}
		if next == nil {
			next = bytes.Clone(s)
			next[headSize-1] |= staleBit
			s = next
		}
		copy(next[at:], quad[:])
	}
	return next
}

// Cached returns the count that a Redis has left in the head, if it is still valid.
func (s Sketch) Cached() (int64, bool) {
	return int64(binary.LittleEndian.Uint64(s[cacheAt:])), s[headSize-1]&staleBit == 0
}

// locate returns the register of an element, and its least value with that element.
func locate(element []byte) (index int, rank uint8) {
	const seed = 0xadc83b19 // of Redis
	h := Murmur(element, seed)
	return int(h % registers), uint8(min(bits.TrailingZeros64(h>>indexBits)+1, maxRank))
}

// Murmur is Austin Appleby's MurmurHash64A.
func Murmur(b []byte, seed uint64) uint64 {
	const factor = 0xc6a4a7935bd1e995
	fold := func(x uint64) uint64 { return x ^ x>>47 }
	h := seed ^ uint64(len(b))*factor
	for ; len(b) >= 8; b = b[8:] {
		h = (h ^ fold(binary.LittleEndian.Uint64(b)*factor)*factor) * factor
	}
	if len(b) > 0 {
		var tail [8]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint64(tail[:])) * factor
	}
	return fold(fold(h) * factor)
}
