package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/setup"
	"diskv/shard"
)

// Package eviction chooses the victims. This file says when a group evicts, and removes the keys.

// headroomShare is the divisor of the memory limit for the room that the leader keeps free. It belongs to
// the log format.
const headroomShare = 32

// Policy returns the name of the eviction policy.
func (s *Store) Policy() string { return setup.PolicyName(s.setup.Settings.Policy) }

// CanEvict reports whether the policy allows the eviction of any key.
func (s *Store) CanEvict() bool {
	return s.setup.Settings.Policy.Candidates(s.space.Keys, s.space.Expires) > 0 && !s.shards.Detached() && !s.replicaOf.ReadOnly()
}

// outrunsEviction reports whether a cache has used half of its reserve. The leader paces writes by their size, but a short
// command can add much. So the store sends the rest of a pipeline back, and that returns behind an eviction.
// The rule belongs to the log format.
func (s *Store) outrunsEviction() bool {
	return s.LeaderEvicts() && s.memory().OutrunsEviction()
}

// excess returns the bytes by which the state reaches into the headroom below a limit.
func (s *Store) excess(limit int64) int64 {
	if limit == 0 || !s.CanEvict() {
		return 0
	}
	return s.Memory() - (limit - limit/headroomShare)
}

// Eviction returns the command that a leader should propose to free memory, or nil. now is in ns.
func (s *Store) Eviction(limit, now int64) []byte {
	command, _ := s.SizedEviction(limit, now)
	return command
}

// SizedEviction is like [Store.Eviction], and also returns the bytes of the victims.
func (s *Store) SizedEviction(limit, now int64) (encoded []byte, freed int64) {
	excess := s.excess(limit)
	if excess <= 0 {
		return nil, 0
	}
	return s.caches.eviction.Propose(&s.space, &s.setup.Settings, excess, now/nanosPerMilli)
}

var _ eviction.Env = storeEnv{}

func (e storeEnv) Excess() int64                           { return e.excess(e.capacity()) }
func (e storeEnv) Evict(db *keyspace.Database, key []byte) { e.evict(db, key) }

func (s *Store) evict(db *keyspace.Database, key []byte) {
	if _, existed := s.space.Remove(db, shard.Of(key), key); existed {
		s.space.LastChange().Loss = keyspace.Loss{}
	}
	s.exec.Publisher.Notify(s.setup.Settings.Events, db.Number, command.EvictedEvents, "evicted", key)
	s.stats.evicted++
}

// access counts an access to it. The counter continues that of the item before.
func (s *Store) access(c *command.Call, it, before keyspace.Item) {
	s.accesses++
	s.caches.eviction.Access(c, &s.setup.Settings, it, before, uint64(s.work))
}

// TakeSamples returns the samples of reads since the last call. more decides whether the store
// collects further ones. It does so only under a policy that needs them.
func (s *Store) TakeSamples(more bool) []byte {
	return s.caches.eviction.TakeSamples(more, s.setup.Settings.Policy)
}

// NoteSamples counts the samples of another member as accesses at now, in ns. It ignores
// malformed ones.
func (s *Store) NoteSamples(list []byte, now int64) {
	eviction.AddSamples(&s.space, &s.setup.Settings, list, now/nanosPerMilli)
}
