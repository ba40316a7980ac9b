package loop

import (
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/paxos"
	"diskv/replica"
)

// heldDrops holds back the replies of FT.DROPINDEX DD until this member has applied the last step of the deletion. The steps
// belong to the state, so they go on under any leader. A client that repeats the command in its session gets the logged
// reply again, and so waits at its new member.
type heldDrops struct {
	replies []replica.Reply
	applied paxos.Slot    // at the last step
	stepAt  time.Duration // time of that step
}

// dropState is the part of a store that heldDrops watches.
type dropState interface {
	DroppingSince(slot uint64) bool
	IndexStepDue() bool
}

// dropPatience is the time without a step after which the outcome is unknown, as in a group without a quorum.
const dropPatience = 15 * time.Second

// hold keeps the replies that announce steps, and returns the others.
func (h *heldDrops) hold(replies []replica.Reply, now time.Duration) []replica.Reply {
	kept := 0
	for i := range replies {
		if _, dropping := indexdef.ParseDropping(replies[i].Data); dropping {
			h.replies = append(h.replies, replies[i])
			h.stepAt = now
			continue
		}
		if kept != i {
			replies[kept] = replies[i]
		}
		kept++
	}
	clear(replies[kept:])
	return replies[:kept]
}

// release appends the replies whose keys are gone to dst. No command may be running.
func (h *heldDrops) release(dst []replica.Reply, state dropState, applied paxos.Slot, now time.Duration) []replica.Reply {
	if len(h.replies) == 0 {
		return dst
	}
	if applied != h.applied && state.IndexStepDue() {
		h.applied = applied
		h.stepAt = now
	}
	waiting := h.replies[:0]
	for _, reply := range h.replies {
		switch slot, _ := indexdef.ParseDropping(reply.Data); {
		case !state.DroppingSince(slot):
			reply.Data = []byte("+OK\r\n")
			reply.Slot = max(reply.Slot, applied) // WAIT covers the deletions
			dst = append(dst, reply)
		case now-h.stepAt > dropPatience:
			reply.Outcome = replica.Unknown
			reply.Data = nil
			dst = append(dst, reply)
		default:
			waiting = append(waiting, reply)
		}
	}
	clear(h.replies[len(waiting):])
	h.replies = waiting
	return dst
}
