package replica

import "time"

// unsoundSnapshot watches a leader whose newest snapshot names a damaged value file, so that no member can copy it. The state has
// left that file, and the snapshot of the next slot would be sound. But a quorum for that slot may need the members that wait for
// the copy. The leader then replaces its files by a healing, which alone writes a second snapshot of one slot.
type unsoundSnapshot struct {
	healAt time.Duration // 0: the leader does not wait for a slot
}

// unsoundPatience is the number of election timeouts for which the leader tries to get the next slot chosen.
const unsoundPatience = 4

// due takes the present condition, and reports whether it has lasted long enough.
func (u *unsoundSnapshot) due(now, electionTimeout time.Duration, waitsForSlot bool) bool {
	if !waitsForSlot {
		u.healAt = 0
		return false
	}
	if u.healAt == 0 {
		u.healAt = now + unsoundPatience*electionTimeout
	}
	return now >= u.healAt
}
