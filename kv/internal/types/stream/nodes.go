package stream

import (
	"bytes"
	"cmp"
	"math"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/internal/stream"
)

// Approximate trimming removes whole nodes, and applications notice how long a stream stays. diskv has no nodes. So it
// computes those that Redis would have, if its first node began with the oldest entry. That is true after each
// approximate trim.

// maxMeasuredNode is the largest stream-node-max-bytes for which each trim can afford to pass a node.
const maxMeasuredNode = 64 << 10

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
	var last node
	for i, row := range s.Forward(0, n+1) {
		e := stream.ReadEntry(row)
		full := last.entries >= maxEntries || last.bytes+textBytes(e.Fields, maxBytes) >= maxBytes
		restOfFull := whole == 0 && last.entries+lost == maxEntries && last.bytes*maxEntries < maxBytes*last.entries
		if i > 0 && (full || restOfFull) {
			whole = i
			last.clear()
		}
		last.add(e, maxBytes)
		s.C.Spend(s.C.Prices().Step * min(e.Fields.Len(), int(maxBytes)))
	}
	return whole
}

// node measures a listpack of Redis. Its entries omit their names if these are those of the first one.
type node struct {
	first          stream.ID
	names          [][]byte
	entries, bytes int64
}

func (n *node) clear() { *n = node{names: n.names[:0]} }

// add adds an entry. It stops measuring one that fills the node anyway.
func (n *node) add(e stream.Entry, maxBytes int64) {
	const frame, small = 7, 2 // the bytes around a listpack, and those of a small number
	begins, pairs := n.entries == 0, int64(e.Fields.Len()/2)
	same := begins || pairs == int64(len(n.names))
	var names, values int64
	i := 0
	for text := range e.Fields.All() {
		switch {
		case i%2 == 1:
			values += packedText(text)
		case begins:
			n.names = append(n.names, text)
			names += packedText(text)
		default:
			same = same && bytes.Equal(text, n.names[i/2])
			names += packedText(text)
		}
		i++
		if values >= maxBytes {
			break
		}
	}
	if begins {
		n.first = e.ID
		n.bytes = frame + 3*small + packedNumber(pairs) + names
	}
	n.entries++
	n.bytes += small + packedNumber(int64(e.ID.Millis-n.first.Millis)) + packedNumber(int64(e.ID.Seq-n.first.Seq)) + values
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
