package seq

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
)

// Sorter orders copies of entries by [bytes.Compare] of their keys. Entries with equal keys
// keep the order of their arrival. Its memory has almost no pointers, so the collector ignores
// it. The zero value is empty.
type Sorter struct {
	// NewestFirst reverses the order of entries with equal keys.
	NewestFirst bool
	// Joiner may be nil.
	Joiner Joiner

	chunks [][]byte // encoded entries
	count  int
	rows   []row
}

// SorterOverhead is the memory for an entry in a Sorter, in addition to [Entry.Size].
const SorterOverhead = 16

// row stands for an entry during the sort.
type row struct {
	word  uint64 // a part of the key; see wordOf
	place uint64 // chunk<<32 | offset, which grows with the arrival
}

const (
	firstChunk   = 1 << 10
	largestChunk = 256 << 10

	wordBytes = 7    // bytes of a key in a word
	fewRows   = 48   // up to here an insertion sort is faster than a pass
	stepRows  = 8192 // rows between two calls of pace
)

// Add adds an entry with copies of a key and a value.
func (s *Sorter) Add(key, value []byte) {
	last, size := len(s.chunks)-1, SizeOf(len(key), len(value))
	s.count++
	if last < 0 || cap(s.chunks[last])-len(s.chunks[last]) < size {
		if size > largestChunk/16 { // such entries would fill a chunk badly
			s.chunks = append(s.chunks, slices.Clip(encodeAlone(key, value, s.Joiner)))
			return
		}
		room := min(firstChunk<<min(len(s.chunks), 16), largestChunk)
		s.chunks = append(s.chunks, make([]byte, 0, max(room, size)))
		last++
	}
	s.chunks[last] = appendEntry(s.chunks[last], key, value)
}

// Len returns the number of entries.
func (s *Sorter) Len() int { return s.count }

// At returns the entry with a rank inside the range that Sort has ordered.
func (s *Sorter) At(rank int) Entry { return s.entry(s.rows[rank]) }

func (s *Sorter) entry(r row) Entry {
	chunk := s.chunks[r.place>>32]
	key, value, end := bounds(chunk, int(uint32(r.place)))
	return Entry{chunk[key:value:value], chunk[value:end:end]}
}

// Sort finds the entries with the ranks from one up to, but not including, another one. It
// reports its effort to pace, in roughly nanoseconds and at least once a millisecond. If pace
// returns false, Sort stops and returns false.
func (s *Sorter) Sort(from, to int, pace func(effort int) bool) bool {
	run := radixSort{Sorter: s, from: from, to: to, pace: pace}
	s.rows = make([]row, 0, s.count)
	for i, chunk := range s.chunks {
		for at := 0; at < len(chunk); {
			k, v, end := bounds(chunk, at)
			s.rows = append(s.rows, row{wordOf(chunk[k:v]), uint64(i)<<32 | uint64(at)})
			at = end
		}
		if !run.report(len(chunk)) {
			return false
		}
	}
	run.sort(0, s.count, 0)
	return !run.stopped
}

// wordOf returns the first seven bytes of a key, padded with zeros, and then its length up to
// eight. Keys have the order of their words. Equal words with a lower length mean equal keys.
func wordOf(key []byte) uint64 {
	if len(key) > wordBytes {
		return binary.BigEndian.Uint64(key)&^0xff | (wordBytes + 1)
	}
	word := uint64(len(key))
	for i, b := range key {
		word |= uint64(b) << (56 - 8*i)
	}
	return word
}

// radixSort is the state of one call of Sort. It distributes the rows in place, by the eight
// highest bits in which their words differ.
type radixSort struct {
	*Sorter
	from, to int
	pace     func(effort int) bool
	effort   int // not reported yet
	stopped  bool
}

// byArrival replaces the depth for rows with equal keys, whose words are their places.
const byArrival = -1

// report counts effort, and returns false if the sort must stop.
func (r *radixSort) report(effort int) bool {
	r.effort += effort
	if r.effort >= 8*stepRows && !r.stopped {
		r.stopped, r.effort = !r.pace(r.effort), 0
	}
	return !r.stopped
}

// sort orders the rows from lo to hi. Their keys agree in the first depth bytes, and their
// words hold the next ones.
func (r *radixSort) sort(lo, hi, depth int) {
	rows := r.rows[lo:hi]
	for len(rows) > 1 && lo < r.to && hi > r.from && !r.stopped {
		if len(rows) <= fewRows {
			r.insert(rows, depth)
			return
		}
		if differing := r.differingBits(rows); differing != 0 {
			r.distribute(lo, hi, depth, max(bits.Len64(differing)-8, 0))
			return
		}
		depth = r.deepen(rows, depth)
	}
}

func (r *radixSort) differingBits(rows []row) (differing uint64) {
	first := rows[0].word
	for ; len(rows) > 0 && r.report(min(len(rows), stepRows)); rows = rows[min(len(rows), stepRows):] {
		for _, x := range rows[:min(len(rows), stepRows)] {
			differing |= x.word ^ first
		}
	}
	return differing
}

// deepen gives rows with equal words their next ones, and returns the new depth.
func (r *radixSort) deepen(rows []row, depth int) int {
	ended := uint8(rows[0].word) <= wordBytes
	for i := 0; i < len(rows) && r.report(16); i++ {
		switch x := &rows[i]; {
		case !ended:
			x.word = wordOf(r.entry(*x).Key[depth+wordBytes:])
		case r.NewestFirst:
			x.word = ^x.place
		default:
			x.word = x.place
		}
	}
	if ended {
		return byArrival
	}
	return depth + wordBytes
}

// distribute moves each row into the bucket of its bits at a shift, and sorts the buckets.
func (r *radixSort) distribute(lo, hi, depth, shift int) {
	var next, end [256]int // of each bucket: the first row that may belong elsewhere, and its end
	rows := r.rows[lo:hi]
	for rest := rows; len(rest) > 0; rest = rest[min(len(rest), stepRows):] {
		part := rest[:min(len(rest), stepRows)]
		for _, x := range part {
			end[uint8(x.word>>shift)]++
		}
		if !r.report(2 * len(part)) {
			return
		}
	}
	total := 0
	for b, n := range &end {
		next[b], end[b], total = total, total+n, total+n
	}
	// Each swap brings one row home. The swaps of a sweep do not depend on each other, so the
	// processor overlaps their cache misses.
	for left := len(rows); left > 0; {
		for b := range next {
			first, stop := next[b], min(end[b], next[b]+stepRows)
			for i := first; i < stop; i++ {
				home := &next[uint8(rows[i].word>>shift)]
				rows[i], rows[*home] = rows[*home], rows[i]
				*home++
			}
			left -= stop - first
			if stop > first && !r.report(4*(stop-first)) {
				return
			}
		}
	}
	start := lo
	for _, n := range &end {
		if lo+n-start > 1 {
			r.sort(start, lo+n, depth)
		}
		start = lo + n
	}
}

// insert is an insertion sort.
func (r *radixSort) insert(rows []row, depth int) {
	for i := 1; i < len(rows); i++ {
		x, j := rows[i], i
		for ; j > 0 && (x.word < rows[j-1].word || x.word == rows[j-1].word && r.before(x, rows[j-1], depth)); j-- {
			rows[j] = rows[j-1]
		}
		rows[j] = x
	}
	r.report(16 * len(rows))
}

// before compares two rows with equal words.
func (r *radixSort) before(a, b row, depth int) bool {
	x, y := r.entry(a).Key[depth:], r.entry(b).Key[depth:]
	if !r.report(16 + min(len(x), len(y))/16) {
		return false
	}
	if order := bytes.Compare(x, y); order != 0 {
		return order < 0
	}
	return a.place < b.place != r.NewestFirst
}
