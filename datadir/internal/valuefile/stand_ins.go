package valuefile

import (
	"bytes"
	"sync"

	"diskv/internal/state/cold"
)

// standIns keeps the copies of values whose places the disk cannot read. A write in place would first have to read the bad
// page. So reads get these copies instead, until a spill has moved the values into a new file. The oldest copies give
// way, and come from a peer again if they are still needed. A nil pointer has none. Any goroutine may use it.
type standIns struct {
	mu     sync.Mutex
	values map[place][]byte
	order  []place // the oldest first
	bytes  int
}

// place is the range of a value.
type place struct {
	file   cold.FileID
	offset int64
	length int
}

// standInBytes is twice what a member repairs between two spills.
const standInBytes = 8 << 20

func (s *standIns) put(id cold.FileID, offset int64, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := place{id, offset, len(value)}
	if s.values[at] != nil {
		return
	}
	if s.values == nil {
		s.values = map[place][]byte{}
	}
	s.values[at] = bytes.Clone(value)
	s.order = append(s.order, at)
	s.bytes += len(value)
	for s.bytes > standInBytes {
		s.drop(s.order[0])
		s.order = s.order[1:]
	}
}

func (s *standIns) drop(at place) {
	s.bytes -= at.length
	delete(s.values, at)
}

// read fills b with the copy of exactly that range, if there is one.
func (s *standIns) read(id cold.FileID, offset int64, b []byte) (found bool) {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found := s.values[place{id, offset, len(b)}]
	copy(b, value)
	return found
}

// forget drops the copies for a file.
func (s *standIns) forget(id cold.FileID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var kept []place
	for _, at := range s.order {
		if at.file == id {
			s.drop(at)
		} else {
			kept = append(kept, at)
		}
	}
	s.order = kept
}
