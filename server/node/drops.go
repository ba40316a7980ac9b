package node

import (
	"slices"
	"time"

	"diskv/internal/indexdef"
	"diskv/paxos"
	"diskv/replica"
)

// heldDrops holds back the replies of FT.DROPINDEX DD until this member has applied the last step of the deletion. The steps
// belong to the state, so they go on under any leader. A client that repeats the command in its session gets the logged
// reply again, and so waits at its new member.
type heldDrops struct {
	replies []replica.Reply
	applied paxos.Slot    // at the last step
	stepAt  time.Duration // uptime of that step
}

// dropState is the part of a store that heldDrops watches.
type dropState interface {
	DroppingSince(slot uint64) bool
	IndexStepDue() bool
}

// dropPatience is the time without a step after which the outcome is unknown, as in a group without a quorum.
const dropPatience = 15 * time.Second

// hold keeps a reply that announces steps, and returns false for any other.
func (h *heldDrops) hold(reply replica.Reply, now time.Duration) bool {
	_, dropping := indexdef.ParseDropping(reply.Data)
	if dropping {
		h.replies = append(h.replies, reply)
		h.stepAt = now
	}
	return dropping
}

// release finishes the requests whose keys are gone. No command may be running.
func (h *heldDrops) release(state dropState, applied paxos.Slot, now time.Duration) {
	if applied != h.applied && state.IndexStepDue() {
		h.applied = applied
		h.stepAt = now
	}
	h.replies = slices.DeleteFunc(h.replies, func(reply replica.Reply) bool {
		switch slot, _ := indexdef.ParseDropping(reply.Data); {
		case !state.DroppingSince(slot):
			reply.Data = []byte("+OK\r\n")
			reply.Slot = max(reply.Slot, applied) // WAIT covers the deletions
		case now-h.stepAt > dropPatience:
			reply.Outcome = replica.Unknown
			reply.Data = nil
		default:
			return false
		}
		reply.Token.(Request).Finish(reply)
		return true
	})
}
