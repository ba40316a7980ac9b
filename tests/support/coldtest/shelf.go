package coldtest

import (
	"sync"

	"diskv/internal/state/cold"
)

// Shelf is a [cold.File] that grows by single values. Their offsets are their numbers.
type Shelf struct {
	cold.File // nil: nothing damages or repairs a shelf

	mu     sync.Mutex
	values [][]byte
	bytes  int
}

// shelfBytes bounds the memory of a test that edits a large value very often.
const shelfBytes = 256 << 20

// Add keeps a value, unless the shelf is full.
func (s *Shelf) Add(value []byte) (offset uint32, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes > shelfBytes {
		return 0, false
	}
	s.bytes += len(value)
	s.values = append(s.values, value)
	return uint32(len(s.values) - 1), true
}

// ReadAt reads one whole value.
func (s *Shelf) ReadAt(p []byte, offset int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return copy(p, s.values[offset]), nil
}

// ReadAhead implements [cold.File].
func (*Shelf) ReadAhead(_, _ int64) {}

// Release implements [cold.File].
func (*Shelf) Release() {}

// Damaged implements [cold.File].
func (*Shelf) Damaged() bool { return false }

// Info implements [cold.File].
func (*Shelf) Info() cold.FileInfo { return cold.FileInfo{} }
