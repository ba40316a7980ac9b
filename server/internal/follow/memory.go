package follow

import (
	"cmp"
	"math"

	"diskv/internal/state/sizing"
	"diskv/internal/state/upstream"
	"diskv/replica"
	"diskv/server/node"
)

// shortage decides when a leader resumes a link that has stopped for lack of memory. Each attempt may cost the
// source a full copy, and nothing leaves a group that follows. So a process tries once, and then only with more room, or
// with a copy that replaces the old keys.
//
// The room may fall while heavy data arrives, and return when the failed copy is dropped. So the room at the start of an
// attempt counts as tried too.
type shortage struct {
	tried   int64 // the largest room with which a link of this process has stopped since the last stream; 0: none has
	resumed int64 // the room at the start of the last attempt
}

// roomOf returns the largest state for which the members have room.
func roomOf(r *replica.Replica) int64 {
	room, _ := r.MemoryBounds()
	return cmp.Or(room, math.MaxInt64)
}

// bestGain is the factor by which values-on-disk raises the capacity for the largest values.
const bestGain = 64

// bestCapacity returns a size that grows with the room, and with the setting values-on-disk.
func bestCapacity(r *replica.Replica) int64 {
	if node.ValuesOnDisk(r) {
		return sizing.Capacity(roomOf(r), bestGain, 1)
	}
	return roomOf(r)
}

// stopped records the stop of a link of this process.
func (s *shortage) stopped(room int64) { s.tried = max(s.tried, s.resumed, room) }

// mayHavePassed reports whether a stopped link is worth another attempt.
func (s *shortage) mayHavePassed(st *upstream.State, room func() int64) bool {
	if st.Phase == upstream.Streaming {
		*s = shortage{}
	}
	if !st.AwaitsMemory() || room() <= s.tried && !st.WasCrowded() {
		return false
	}
	s.resumed = room()
	return true
}
