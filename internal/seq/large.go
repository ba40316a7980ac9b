package seq

import (
	"encoding/binary"
	"slices"
)

// largeEntry is the size from which the copy of an entry takes about a millisecond.
const largeEntry = 1 << 20

// Copier grows and fills memory, and may pause meanwhile.
type Copier interface {
	// Reserve returns an empty slice with room for n bytes.
	Reserve(n int) []byte
	// Append is like the built-in append.
	Append(dst, more []byte) []byte
}

// SpliceWith is [Seq.Splice], but leaves the copies of large entries to c.
func (s *Seq) SpliceWith(c Copier, from, to int, add ...Entry) Seq {
	i := slices.IndexFunc(add, func(e Entry) bool { return len(e.Key)+len(e.Value) > largeEntry })
	if i < 0 {
		return s.Splice(from, to, add...)
	}
	s.check(from, to)
	e := add[i]
	leaf := binary.AppendUvarint(c.Reserve(e.Size()), uint64(len(e.Key)))
	leaf = c.Append(c.Append(binary.AppendUvarint(leaf, uint64(len(e.Value))), e.Key), e.Value)
	out := s.withRoots(s.root.splice(nil, from, to, add[:i], appendLeaf(nil, leaf, 1)))
	return out.SpliceWith(c, from+i+1, from+i+1, add[i+1:]...)
}
