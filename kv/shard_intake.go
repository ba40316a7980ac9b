package kv

import (
	"strings"

	"diskv/internal/state/sizing"
	"diskv/kv/internal/shortage"
)

// A move that filled its receiver would make that group refuse the writes to its own shards, and take every byte that an
// operator frees. So arriving shards leave a share of the limit to the clients, unless the group can evict for them.

// The divisors of the limit for that share, and the bytes at which one gives way to the other.
const smallGroupShare, largeGroupShare, usefulShare = 16, 64, 4 << 20

// clientsShare returns that share. In a large group it is thin, because a nearly full group must fit into one of its size.
func clientsShare(limit int64) int64 {
	return min(limit/smallGroupShare, max(limit/largeGroupShare, usefulShare))
}

// LimitForShards returns the bytes by which a memory limit must rise at most, so that arriving shards may take some more.
func LimitForShards(bytes int64) int64 { return bytes + bytes/(smallGroupShare-1) + 1 }

// ShardIntake tells how much of other groups' shards a group can take.
type ShardIntake struct {
	Batch  ShardSize // at once; a cache evicts for it
	Spare  ShardSize // in all, without an eviction
	Evicts bool      // the group makes room for more than Spare
	Full   bool      // the headroom is used up too
}

// ShardIntake returns the memory that arriving shards may take, so that the group still accepts writes. room is the present
// limit of the members, or 0 without one. That of the last batch may be outdated in an idle group.
func (s *Store) ShardIntake(room int64) ShardIntake {
	// A group with little data cannot know yet whether its keys will have deadlines.
	ofQuarter := s.freeBy(room, func(limit, used int64) int64 { return limit/4 - used })
	mayBecomeCache := strings.HasPrefix(s.Policy(), "volatile") && min(ofQuarter.Whole, ofQuarter.Resident) > 0
	in := ShardIntake{Evicts: s.CanEvict() || s.mayEvictAll() || mayBecomeCache}
	left := s.freeBy(room, func(limit, used int64) int64 { return limit - used })
	in.Spare = s.freeBy(room, func(limit, used int64) int64 { return limit - clientsShare(limit) - used })
	in.Batch = in.Spare
	if in.Evicts {
		in.Batch = s.freeBy(room, s.freeInCache)
		left = in.Batch
	}
	in.Full = min(left.Whole, left.Resident) <= 0
	return in
}

// HeapForShards returns the heap that arriving shards may really take, or 0 for no bound. roomByFlags is room before heavy data
// has lowered it. A cache evicts for such data, and values on disk give way to it.
func (s *Store) HeapForShards(room, roomByFlags int64) int64 {
	if s.setup.Settings.ValuesOnDisk != 0 || s.ShardIntake(room).Evicts {
		return 0
	}
	return sizing.FreeHeap(roomByFlags, room, s.Memory())
}

// NewGroupIntake returns the bounds for an empty group that joins the cluster, and takes over the maxmemory and the policy of this one.
func (s *Store) NewGroupIntake() ShardIntake {
	const anyGroup = 1
	empty := NewSharded(anyGroup)
	empty.setup.Settings.MaxMemory = s.setup.Settings.MaxMemory
	empty.setup.Settings.Policy = s.setup.Settings.Policy
	return empty.ShardIntake(0)
}

// freeBy applies a formula to both limits of the group.
func (s *Store) freeBy(room int64, formula func(limit, used int64) int64) ShardSize {
	free := func(limit, used int64) int64 {
		if limit <= 0 {
			return shortage.Unlimited
		}
		return formula(limit, used)
	}
	if s.setup.Settings.ValuesOnDisk == 0 {
		return ShardSize{Whole: min(free(room, s.Memory()), free(s.MemoryCap(), s.Memory())), Resident: shortage.Unlimited}
	}
	return ShardSize{Whole: free(s.MemoryCap(), s.Memory()), Resident: free(room, s.resident())}
}

// freeInCache returns the size of a batch for which a cache can make room.
func (s *Store) freeInCache(limit, used int64) int64 {
	const excess = shortage.MinEvictionReserve / 2 // a full cache is a little above its limit, and so may its only shard be
	switch {
	case s.mayEvictAll():
		return limit + excess
	case s.CanEvict(): // an unknown part, so at most what the reserve for arrivals can hold meanwhile
		return limit - used + max(limit/arrivalReserve/2, excess)
	}
	return limit - used + excess
}

// mayEvictAll reports whether the policy lets each present key go.
func (s *Store) mayEvictAll() bool {
	return strings.HasPrefix(s.Policy(), "allkeys") || s.CanEvict() && s.space.Expires == s.space.Keys
}
