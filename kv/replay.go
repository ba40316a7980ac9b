package kv

import (
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/keyspace"
)

// evictAtLimit frees memory for a growing command, below [release.LoggedVictims]. From then on only the leader chooses victims.
func (s *Store) evictAtLimit() {
	if !s.CanEvict() || !s.memory().Full(0) {
		return
	}
	full := func() bool { return s.CanEvict() && s.memory().Full(0) }
	cost := eviction.Sweep(&s.space, s.setup.Settings.Policy, full, func(db *keyspace.Database, key []byte) bool {
		if s.excess(s.memoryLimit) <= 0 {
			return false
		}
		s.evict(db, key)
		return true
	})
	s.work += cost
	s.traceRemovals(ByEviction, 0)
	s.commitRemovals()
}
