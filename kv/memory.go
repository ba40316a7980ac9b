package kv

import (
	"cmp"
	"iter"

	"diskv/internal/data/piece"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/shortage"
)

// Whether a write is refused for lack of memory must not depend on the heap of one process, or members would
// disagree. So the store counts logical bytes, which follow from the state alone, and the log carries the limit.

// Memory returns the size of the state in logical bytes: keys, values, sessions
// and their replies, scripts, the pieces of large commands, a staged copy, indexes, and a fixed cost for each. It depends
// on the state alone. So it is the same on every member, and after a restore. [Store.HeldReplies] have a share of their own.
func (s *Store) Memory() int64 {
	return s.space.Bytes + s.shards.Bytes() + s.programs.Memory(s.level) + s.origins.Unfinished() + s.replicaOf.StagedMemory() +
		(keyspace.ItemMemory-keyspace.EntryOverhead)*int64(s.space.Keys+s.shards.MovingKeys()) +
		keyspace.DeadlineMemory*int64(s.space.Expires+s.space.Dated) +
		s.sessions.Overhead() - s.sessions.HeldBytes() + s.indexes.Memory()
}

// LimitMemory limits [Store.Memory] for the following commands; 0 means no
// limit. The log carries the limit with each batch. Above it, the store refuses
// commands that may grow the state. From feature level 0.4 on, the scan of an index
// advances only in a [Store.Begin] that follows this call.
func (s *Store) LimitMemory(bytes int64) {
	s.memoryLimit = bytes
	s.indexLimits.logged = true
	s.scripting.Compiled.Trim(&s.scripting)
}

// LimitWorkingMemory bounds the memory that each of the following commands may add while it runs:
// new values, undo records, publications, its reply, and the values of scripts. 0 means no bound.
// The log carries the bound with each batch. It counts from feature level 0.2 on.
func (s *Store) LimitWorkingMemory(bytes int64) {
	s.workingMemory = bytes
	s.plan.current = false
}

// memory returns the present size of the state and its limits. The compiler inlines it, so the result stays on the stack.
func (s *Store) memory() *shortage.Memory {
	var m shortage.Memory
	s.measure(&m)
	return &m
}

// measure fills the zero m. It skips the sizes that no limit needs.
func (s *Store) measure(m *shortage.Memory) {
	m.Level = s.level
	m.Limit = s.limit()
	if m.Limit == 0 {
		return
	}
	m.BatchLimit = s.memoryLimit
	m.Used = s.Memory()
	m.Drain = s.drain
	m.LeaderEvicts = s.LeaderEvicts()
	m.CacheMoves = s.setup.Settings.Policy != command.NoEviction && s.shards.MovingKeys() > 0
	if !s.IgnoresCap() {
		m.Cap = s.MemoryCap()
	}
	if s.setup.Settings.ValuesOnDisk != 0 {
		m.ValuesOnDisk = true
		m.Resident = m.Used - s.values.Spared()
	}
}

// resident returns the part of [Store.Memory] that counts toward the room of the members. With values-on-disk only
// maxmemory limits the whole.
func (s *Store) resident() int64 { return s.Memory() - s.values.Spared() }

// capacity is limit in terms of [Store.Memory].
func (s *Store) capacity() int64 {
	if s.setup.Settings.ValuesOnDisk == 0 {
		return s.limit()
	}
	room := sizing.Capacity(s.memoryLimit, s.Memory(), s.resident())
	if own := s.MemoryCap(); own != 0 && !s.IgnoresCap() {
		return min(own, cmp.Or(room, own))
	}
	return room
}

// LeaderEvicts reports whether the state leaves maxmemory to the evictions of its leader. The limit of a
// batch is then the room of the members.
func (s *Store) LeaderEvicts() bool { return s.has(release.LoggedVictims) && s.CanEvict() }

// limit returns the limit on the data, or 0. The limit of a batch may lack maxmemory.
func (s *Store) limit() int64 {
	if own := s.MemoryCap(); own != 0 && s.has(release.LoggedVictims) && !s.replicaOf.Following() {
		return min(own, cmp.Or(s.memoryLimit, own))
	}
	return s.memoryLimit
}

// Defragment moves keys and values together in memory, so that values of other sizes can use the gaps between them. It
// counts them first, and then asks pays with the bytes that it could free. The state stays the same, and commands may run between the steps.
//
// Any one goroutine may range over the result, and may stop early. The store's owner must run each step between two
// commands, before the iteration goes on. A step asks more every few microseconds whether it may continue.
func (s *Store) Defragment(pays func(bytes int64) bool) (steps iter.Seq[func(more func() bool)]) {
	return func(yield func(func(more func() bool)) bool) {
		mover := piece.NewMover()
		walk := func() (complete bool) {
			d := s.space.Defrag(mover)
			step := func(more func() bool) {
				s.caches.prefetch.results.forget()
				d.Step()
				for !d.Done() && more() {
					d.Step()
				}
			}
			for !d.Done() {
				if !yield(step) {
					return false
				}
			}
			return true
		}
		if !walk() {
			return
		}
		if pays(mover.Plan()) {
			walk()
		}
	}
}

// Compact rebuilds the trees of the keys, so that the process can return their spare memory to the
// system. The state stays the same. A shard that changes meanwhile stays as it is.
//
// Any one goroutine may range over the result, which does the copying, and may stop early. The store's
// owner must run each step between two commands, before the iteration goes on. The result is nil
// while a long read would keep the old memory alive.
func (s *Store) Compact() (steps iter.Seq[func()]) {
	s.caches.pins.sweep()
	if len(s.caches.pins.open) > 0 {
		return nil
	}
	compaction := s.space.Compaction()
	return func(yield func(func()) bool) {
		compaction.Parts()(func(part *keyspace.Compacted) bool {
			return yield(func() { s.space.Adopt(part) })
		})
	}
}

// DropKeys frees the keys of a store that a snapshot is about to replace. Users, settings and the places of the
// shards stay readable, but the store must not execute anything, or give an image.
func (s *Store) DropKeys() {
	s.feed.End()
	slot := s.space.Slot
	s.space = keyspace.NewSpace()
	s.space.Slot, s.space.Budget = slot, &s.exec.Budget
	s.replicaOf.Staged = nil
	s.exec.Call = command.Call{}
	s.indexes.Free()
	s.values.Close()
	s.caches.prefetch = prefetch{}
	s.caches.eviction = eviction.Evictor{}
	s.caches.pins = pins{}
}
