package shortage

import (
	"cmp"
	"math"

	"diskv/internal/release"
)

// Memory is the size of the state and its limits at one moment, in logical bytes. All members have the same numbers.
//
// Above the limit, clients may not grow the data. Scripts may go on into a reserve for growth, where Redis would ignore its
// limit. A state beyond that reserve is *overfull*, and only workers get more memory: see drain.go.
type Memory struct {
	Level release.Level

	Used     int64 // the size of the state; it does not matter without a Limit
	Resident int64 // the part of Used that stays in RAM; it matters only with ValuesOnDisk

	Limit      int64 // on the data: the lesser of BatchLimit and maxmemory; 0: none
	BatchLimit int64 // what the members can hold, which the log carries; 0: none
	Cap        int64 // maxmemory; 0 if it is unset or ignored

	ValuesOnDisk bool
	LeaderEvicts bool // maxmemory is left to the evictions of the leader
	CacheMoves   bool // the group is a cache, and cannot evict the keys of a moving shard

	Drain DrainReserve
}

// Unlimited is the free memory of a store without a limit.
const Unlimited = math.MaxInt64 / 2

// The reserves above the limit. Each is a share of the limit, or else some bytes. The numbers belong to the log format.
const (
	// The reserve for growth.
	growthShare, minGrowth = 8, 4 << 20
	// The reserve above BatchLimit takes the writes that precede their evictions in the log.
	evictionShare = 4
	// MinEvictionReserve is the least size of that reserve.
	MinEvictionReserve = 1 << 20
	// From [release.RoomForData] on, little memory is left above BatchLimit. So no reserve exceeds this one.
	excessShare = 16
	// MinExcess is the least size of that bound.
	MinExcess = 32 << 20
)

// Free returns the bytes that are left of the limit and a reserve. It is negative beyond them.
func (m *Memory) Free(reserve int64) int64 {
	limit := m.Limit
	if m.LeaderEvicts {
		limit = m.BatchLimit
		reserve = max(reserve, m.BatchLimit/evictionShare, MinEvictionReserve)
	}
	if m.Level >= release.RoomForData {
		reserve = min(reserve, max(m.BatchLimit/excessShare, MinExcess))
	}
	if limit <= 0 {
		return Unlimited
	}
	if !m.ValuesOnDisk {
		return limit + reserve - m.Used
	}
	left := cmp.Or(m.BatchLimit, Unlimited) - m.Resident
	if m.Cap != 0 && !m.LeaderEvicts {
		left = min(left, m.Cap-m.Used)
	}
	return left + reserve
}

// Full reports whether the state exceeds its limit by more than a reserve.
func (m *Memory) Full(reserve int64) bool { return m.Free(reserve) < 0 }

// FullForClients is like Full for the writes of clients. A cache keeps its reserve for evictions until the keys of a
// moving shard have left or arrived.
func (m *Memory) FullForClients(reserve int64) bool {
	if m.CacheMoves && m.Level >= release.MovingVictims && !m.LeaderEvicts {
		reserve += max(m.Limit/evictionShare, MinEvictionReserve)
	}
	return m.Full(reserve)
}

// FreeForGrowth returns the bytes that are left of the limit and the reserve for growth.
func (m *Memory) FreeForGrowth() int64 { return m.Free(max(m.Limit/growthShare, minGrowth)) }

// Overfull reports whether the state has also used up the reserve for growth.
func (m *Memory) Overfull() bool { return m.FreeForGrowth() < 0 }

// OutrunsEviction reports whether a cache has used half of its reserve for evictions.
func (m *Memory) OutrunsEviction() bool {
	return m.LeaderEvicts && m.Free(0) < min(m.BatchLimit/evictionShare, MinExcess)/2
}
