package hll

import (
	"bytes"
	"slices"
)

// One element changes one register. The functions of this file find it without decoding the others.

// PatchDense returns the bytes that an element changes in a dense sketch, and their offset.
func (s Sketch) PatchDense(element []byte) (at int, patch [3]byte, raised bool) {
	i, rank := locate(element)
	at, shift := headSize+i/4*3, i%4*6
	quad := readQuad(s[at:])
	writeQuad(patch[:], quad&^(63<<shift)|uint32(rank)<<shift)
	return at, patch, rank > uint8(quad>>shift&63)
}

// PatchStale returns the byte that invalidates the cached count, and its offset.
func (s Sketch) PatchStale() (at int, patch byte) { return headSize - 1, s[headSize-1] | staleBit }

// AddSparse is [Sketch.Add] for one element and a sparse sketch. ok is false if the edit needs all registers:
// runs must be joined, the sketch becomes dense, or it is corrupt. Like Redis, AddSparse reads only up to
// the register.
func (s Sketch) AddSparse(element []byte, sparseLimit int) (next Sketch, ok bool) {
	index, rank := locate(element)
	at, first, before := headSize, 0, 0 // before is the offset of the previous run
	var r run
	for {
		r = s.runAt(at)
		if r.size == 0 {
			return nil, false
		}
		if first+r.length > index {
			break
		}
		before, at, first = at, at+r.size, first+r.length
	}
	if rank <= r.value {
		return nil, true
	}
	left, right := index-first, first+r.length-index-1
	joins := func(neighbour run) bool { return neighbour.value == rank || r.value > 0 && neighbour.value == r.value }
	if rank > maxRunValue || r.value > 0 && r.length > 1 ||
		left == 0 && before > 0 && joins(s.runAt(before)) || right == 0 && joins(s.runAt(at+r.size)) {
		return nil, false
	}
	runs := make([]byte, 0, 5)
	if left > 0 {
		runs = appendZeros(runs, left)
	}
	runs = append(runs, valueRun|(rank-1)<<2)
	if right > 0 {
		runs = appendZeros(runs, right)
	}
	next = slices.Concat(s[:at], runs, s[at+r.size:])
	next[headSize-1] |= staleBit
	return next, len(next) <= sparseLimit
}

// runAt decodes the run at an offset. Its size is 0 if the sketch ends too early.
func (s Sketch) runAt(at int) run {
	switch {
	case at >= len(s):
	case s[at] >= valueRun:
		return run{s[at]>>2&31 + 1, int(s[at]&3) + 1, 1}
	case s[at] < longZeros:
		return run{0, int(s[at]) + 1, 1}
	case at+1 < len(s):
		return run{0, int(s[at]&63)<<8 + int(s[at+1]) + 1, 2}
	}
	return run{}
}

// Estimates remembers the counts of some named sketches. The zero value is empty.
type Estimates map[string]estimate

type estimate struct {
	of    Sketch
	count int64
}

// maxEstimates bounds the memory of [Estimates].
const maxEstimates = 64

// Get returns the count that Put has recorded for a name and an equal sketch.
func (e Estimates) Get(name []byte, s Sketch) (count int64, ok bool) {
	known := e[string(name)]
	return known.count, bytes.Equal(known.of, s)
}

// Put records a count. When it has too many names, it forgets all others.
func (e *Estimates) Put(name []byte, s Sketch, count int64) {
	old, known := (*e)[string(name)]
	if *e == nil || !known && len(*e) == maxEstimates {
		*e = Estimates{}
	}
	(*e)[string(name)] = estimate{append(old.of[:0], s...), count}
}
