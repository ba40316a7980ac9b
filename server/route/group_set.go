package route

import (
	"sync"

	"diskv/shard"
)

// groupSet is a set of groups. The zero value is empty. Any goroutine may use it.
type groupSet struct {
	mu  sync.Mutex
	ids map[shard.GroupID]bool
}

func (s *groupSet) has(id shard.GroupID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids[id]
}

func (s *groupSet) add(id shard.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ids == nil {
		s.ids = map[shard.GroupID]bool{}
	}
	s.ids[id] = true
}

func (s *groupSet) remove(id shard.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ids, id)
}
