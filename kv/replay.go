package kv

import (
	"diskv/internal/release"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/keyspace"
)

// evictAtLimit frees memory for a growing command. From [release.LoggedVictims] on, only the leader chooses victims.
func (s *Store) evictAtLimit() {
	if s.has(release.LoggedVictims) || !s.CanEvict() || !s.memory().Full(0) {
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
	s.reaping = true
	s.traceRemovals(ByEviction, 0)
	s.commitRemovals()
	s.reaping = false
}
