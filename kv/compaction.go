package kv

import (
	"iter"

	"diskv/kv/internal/keyspace"
)

// Compact moves keys together in memory, so that the process can return the gaps between them to
// the system. The state stays the same.
//
// Any one goroutine may range over the result, which does the copying, and may stop early. The store's
// owner must run each step between two commands, before the iteration goes on. The result is nil
// while a long read would keep the old memory alive.
func (s *Store) Compact() (steps iter.Seq[func()]) {
	s.pins.sweep()
	if len(s.pins.open) > 0 {
		return nil
	}
	compaction := s.space.Compaction()
	return func(yield func(func()) bool) {
		compaction.Parts()(func(part *keyspace.Compacted) bool {
			return yield(func() { s.space.Adopt(part) })
		})
	}
}
