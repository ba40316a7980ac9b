package follow

import (
	"cmp"
	"math"

	"diskv/internal/upstream"
	"diskv/replica"
)

// shortage decides when a leader resumes a link that has stopped for lack of memory. Each attempt may cost the
// source a full copy, and nothing leaves a group that follows. So a process tries once, and then only with more room, or
// with a copy that replaces the old keys.
type shortage struct {
	room int64 // of the members when a link of this process last stopped; 0: none has
}

// roomOf returns the largest state for which the members have room.
func roomOf(r *replica.Replica) int64 {
	room, _ := r.MemoryBounds()
	return cmp.Or(room, math.MaxInt64)
}

// mayHavePassed reports whether a stopped link is worth another attempt.
func (s *shortage) mayHavePassed(st *upstream.State, r *replica.Replica) bool {
	return st.AwaitsMemory() && (roomOf(r) > s.room || st.WasCrowded())
}
