package stream

import (
	"bytes"
	"cmp"
	"math"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/draft"
)

// Approximate trimming removes whole nodes, and applications notice how long a stream stays. diskv has no nodes. So it
// computes those that Redis would have, if its first node began with the oldest entry. That is true after each
// approximate trim.

// maxMeasuredNode is the largest stream-node-max-bytes for which each trim can afford to pass a node.
const maxMeasuredNode = 64 << 10

const (
	smallNumberBytes = 2                      // of a number below 128 in a listpack
	emptyNodeBytes   = 7 + 3*smallNumberBytes // the frame of a listpack, and the counters of a node
)

// nodes estimates the nodes, by taking the size of the oldest entry for all. It returns the number of entries in a full
// node, and the number already removed from the first node. The stream must have entries.
func (s *streamDraft) nodes() (size, lost int64) {
	size = s.nodeEntries()
	if limit := s.C.Settings.StreamNodeBytes; limit > 0 {
		size = min(size, max(limit/int64(s.At(0).Size()), 1))
	}
	return size, (s.head.Added - int64(s.length)) % size
}

func (s *streamDraft) nodeEntries() int64 {
	return min(cmp.Or(s.C.Settings.StreamNodeEntries, math.MaxInt32), math.MaxInt32)
}

// wholeNodes returns how many of the n oldest entries fill whole nodes. The stream must have more.
func (s *streamDraft) wholeNodes(n int) (whole int) {
	maxBytes, maxEntries := s.C.Settings.StreamNodeBytes, s.nodeEntries()
	if !s.C.Has(release.MeasuredNodes) || maxBytes == 0 || maxBytes > maxMeasuredNode {
		size, lost := s.nodes()
		return max(n-int((lost+int64(n))%size), 0)
	}
	// An exact trim leaves a part of the first node. The counters tell which, if the entries are too small to fill it earlier.
	lost := (s.head.Added - int64(s.length)) % maxEntries
	if int64(n)+lost < maxEntries && s.surelyBelow(n+1, maxBytes) {
		return 0
	}
	return s.measureNodes(n+1, stream.Method{MaxBytes: maxBytes, MaxEntries: maxEntries, Lost: lost})
}

// resume returns an earlier measurement of up to n of the oldest entries, and pays for it. So no price depends on what a member remembers.
func (s *streamDraft) resume(n int, by stream.Method) stream.Measurement {
	m := s.C.RecentNodes.Get(s.Key, by, &s.Entries, n)
	s.C.Spend(s.C.Prices().Step * m.Steps)
	return m
}

// count adds a row to a measurement. steps is the work beside that of the walk.
func count(m *stream.Measurement, row seq.Entry, steps int, nodeBytes int64) {
	m.Rows++
	m.RowBytes += row.Size()
	m.Steps += draft.WalkSteps(row) + steps
	m.NodeBytes = nodeBytes
}

// measureNodes returns the index of the last one among the n oldest entries that begins a node.
func (s *streamDraft) measureNodes(n int, by stream.Method) (whole int) {
	m := s.resume(n, by)
	last := node{first: stream.ReadEntry(s.Entries.At(0)), entries: int64(m.Rows), bytes: m.NodeBytes}
	step := s.C.Prices().Step
	for i, row := range s.Forward(m.Rows, n) {
		e := stream.ReadEntry(row)
		full := last.entries >= by.MaxEntries || last.lacksSpace(e.Fields, by.MaxBytes)
		restOfFull := whole == 0 && last.entries+by.Lost == by.MaxEntries && last.bytes*by.MaxEntries < by.MaxBytes*last.entries
		if i > 0 && (full || restOfFull) {
			whole = i
			last = node{}
		}
		last.add(e, by.MaxBytes)
		steps := min(e.Fields.Len(), int(by.MaxBytes))
		count(&m, row, steps, last.bytes)
		s.C.Spend(step * steps)
	}
	if whole == 0 {
		s.C.RecentNodes.Put(s.Key, by, &s.Entries, m)
	}
	return whole
}

// surelyBelow reports whether the n oldest entries take less than maxBytes in a node. Most additions to a capped stream
// trim nothing, and this spares them a pass over all fields.
func (s *streamDraft) surelyBelow(n int, maxBytes int64) bool {
	first := stream.ReadEntry(s.Entries.At(0))
	hopeless := mostBytes(first, first.ID)*int64(n) >= maxBytes // if the others are like the first
	if hopeless {
		s.C.Spend(s.C.Prices().Step * draft.WalkSteps(s.At(0)))
		return false
	}
	by := stream.Method{UpperBound: true, MaxBytes: maxBytes}
	m, below := s.resume(n, by), true
	for _, row := range s.Forward(m.Rows, n) {
		most := m.NodeBytes + mostBytes(stream.ReadEntry(row), first.ID)
		if emptyNodeBytes+most >= maxBytes {
			below = false
			break
		}
		count(&m, row, 0, most)
	}
	s.C.RecentNodes.Put(s.Key, by, &s.Entries, m)
	return below
}

// mostBytes is an upper bound of what an entry adds to a node, without a look at its strings. In a listpack, a string takes
// at most 1 + length/32 bytes more than in [stream.Fields].
func mostBytes(e stream.Entry, first stream.ID) int64 {
	count, size := int64(e.Fields.Len()), int64(len(e.Fields))
	return headBytes(e.ID, first) + 2*packedNumber(count+4) + size + count + size/32
}

// headBytes returns the bytes of an entry's flags and ID, in a node that begins with first.
func headBytes(id, first stream.ID) int64 {
	return smallNumberBytes + packedNumber(int64(id.Millis-first.Millis)) + packedNumber(int64(id.Seq-first.Seq))
}

// node measures a listpack of Redis. Its entries omit their names if these are those of the first one.
type node struct {
	first          stream.Entry
	entries, bytes int64
}

// lacksSpace reports whether Redis begins a new node for some fields. Their encoding is longer than their text.
func (n *node) lacksSpace(fields stream.Fields, maxBytes int64) bool {
	return n.bytes+int64(len(fields)) >= maxBytes && n.bytes+textBytes(fields, maxBytes) >= maxBytes
}

// add adds an entry. It stops measuring one that fills the node anyway.
func (n *node) add(e stream.Entry, maxBytes int64) {
	begins := n.entries == 0
	if begins {
		n.first = e
	}
	texts, rest := e.Fields.Strings()
	firstTexts, firstRest := n.first.Fields.Strings()
	pairs, same := int64(texts/2), texts == firstTexts
	var names, values int64
	for i := int64(0); i < pairs && values < maxBytes; i++ {
		var name, value, firstName []byte
		name, rest = rest.Cut()
		value, rest = rest.Cut()
		names += packedText(name)
		values += packedText(value)
		if same {
			firstName, firstRest = firstRest.Cut()
			_, firstRest = firstRest.Cut()
			same = bytes.Equal(name, firstName)
		}
	}
	if begins {
		n.bytes = emptyNodeBytes + packedNumber(pairs) + names
	}
	n.entries++
	n.bytes += headBytes(e.ID, n.first.ID) + values
	if same {
		n.bytes += packedNumber(pairs + 3)
	} else {
		n.bytes += packedNumber(pairs) + names + packedNumber(2*pairs+4)
	}
}

// textBytes returns the bytes of all names and values, or at least most.
func textBytes(fields stream.Fields, most int64) (n int64) {
	if int64(len(fields)) > 8*most {
		return most
	}
	for text := range fields.All() {
		n += int64(len(text))
	}
	return n
}

// packedText returns the bytes of an element in a listpack, up to the size of a node.
func packedText(text []byte) int64 {
	if len(text) > 0 && len(text) < 64 && text[0] > '9' { // most names and words
		return int64(len(text)) + 2
	}
	return packedAnyText(text)
}

func packedAnyText(text []byte) int64 {
	if n, ok := resp.ParseInt(text); ok {
		return packedNumber(n)
	}
	switch n := int64(len(text)); {
	case n < 64:
		return n + 2
	case n < 126:
		return n + 3
	case n < 4096:
		return n + 4
	default:
		return n + 7
	}
}

func packedNumber(n int64) int64 {
	fits := func(bits int) bool { return -1<<(bits-1) <= n && n < 1<<(bits-1) }
	switch {
	case 0 <= n && n < 128:
		return 2
	case fits(13):
		return 3
	case fits(16):
		return 4
	case fits(24):
		return 5
	case fits(32):
		return 6
	}
	return 10
}
