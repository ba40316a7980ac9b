package loop

import (
	"time"

	"diskv/paxos"
)

// stepper keeps the scan or the drop of an index going, which takes one short step in each batch. It fills the gaps between
// the batches of clients with empty ones.
type stepper struct {
	applied paxos.Slot
	own     paxos.Slot // of the last empty batch
	dueAt   time.Duration
}

// clientTurn is the time in which a client may send its next write, which would otherwise wait for the fsync of an empty batch.
const clientTurn = 500 * time.Microsecond

func (s *stepper) run(rd *round) {
	r := rd.replica
	if rd.facts.ClientsPaused || !rd.store.IndexStepDue() || !r.LeadsIdly() {
		return
	}
	if r.Applied() != s.applied {
		s.applied = r.Applied()
		s.dueAt = rd.now
		if s.applied != s.own {
			s.dueAt += clientTurn
		}
	}
	if rd.now < s.dueAt {
		rd.tickBy(s.dueAt)
		return
	}
	s.own = s.applied + 1
	s.dueAt = rd.now + expiryInterval // in case the batch is not proposed
	r.AdvanceTime()
	rd.next.Again = true
}
