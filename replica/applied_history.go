package replica

import (
	"time"

	"diskv/paxos"
)

// appliedHistory remembers which slot this member had applied in each of the last seconds. A leader takes a member for one that is behind,
// and could not stand in for another, if it lacks the slot of ten seconds ago. A number of slots would not do: a
// thousand are nothing under load, and one is much in an idle group. The applied slot stands still during a long command,
// for which the followers may refuse further entries too.
type appliedHistory struct {
	slots  [trailSeconds + 1]paxos.Slot // a ring
	count  int
	nextAt time.Duration
}

const trailSeconds = 10

// tick records the applied slot once a second.
func (t *appliedHistory) tick(now time.Duration, applied paxos.Slot) {
	if now < t.nextAt {
		return
	}
	t.slots[t.count%len(t.slots)] = applied
	t.count++
	t.nextAt = max(t.nextAt, now-time.Second/2) + time.Second
}

// due returns the slot of ten seconds ago, or of the start of the process.
func (t *appliedHistory) due() paxos.Slot {
	if t.count < len(t.slots) {
		return t.slots[0]
	}
	return t.slots[t.count%len(t.slots)]
}

// lacks reports whether a member of a leader's group is behind.
func (t *appliedHistory) lacks(core *paxos.Core, id paxos.ReplicaID) bool {
	reached, _ := core.Match(id)
	if reached == 0 { // its first vote in this term waits for an fsync
		reached = core.Held(id)
	}
	return reached < t.due()
}
