package duty

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// stepper keeps the scan or the drop of an index going, which takes one short step in each batch. It fills the gaps between
// the batches of clients with empty ones.
type stepper struct {
	applied paxos.Slot
	own     paxos.Slot    // of the last empty batch
	dueAt   time.Duration // uptime
}

// clientTurn is the time in which a client may send its next write, which would otherwise wait for the fsync of an empty batch.
const clientTurn = 500 * time.Microsecond

func (s *stepper) run(n *node.Node, r *replica.Replica, now time.Duration) {
	if !node.StoreOf(r).IndexStepDue() || !r.LeadsIdly() {
		return
	}
	if r.Applied() != s.applied {
		s.applied = r.Applied()
		s.dueAt = now
		if s.applied != s.own {
			s.dueAt += clientTurn
		}
	}
	if now < s.dueAt {
		n.TickBy(s.dueAt)
		return
	}
	s.own = s.applied + 1
	s.dueAt = now + expiryInterval // in case the batch is not proposed
	r.AdvanceTime()
	n.Post(func(*replica.Replica) {})
}
