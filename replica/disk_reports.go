package replica

import (
	"cmp"
	"time"

	"diskv/paxos"
)

// diskReports holds what the members tell about their disks. Only a leader hears votes, and a new one has not heard
// a member that is away. So each member tells all others once a second how far its log reaches, and whether its data is sound.
type diskReports struct {
	of      [paxos.MaxReplicas]heardStanding
	firstAt time.Duration // arrival of the first one in this process; 0: none

	kept    paxos.Slot // a commit index in this member's durable log
	pending paxos.Slot // the next one
	sync    uint64     // makes pending durable
}

// heardStanding is a standing and the time of its arrival.
type heardStanding struct {
	paxos.Standing
	reportTime
}

func (s *diskReports) hear(now time.Duration, from paxos.ReplicaID, m paxos.Standing) {
	s.firstAt = cmp.Or(s.firstAt, now)
	s.of[from] = heardStanding{Standing: m, reportTime: reportedAt(now)}
}

// recent returns the standing of a member, or the zero value without a recent one.
func (s *diskReports) recent(now time.Duration, id paxos.ReplicaID) paxos.Standing {
	if heard := &s.of[id]; heard.fresh(now) {
		return heard.Standing
	}
	return paxos.Standing{}
}

// silence returns the time for which this process has waited for a standing of a member.
func (s *diskReports) silence(now time.Duration, id paxos.ReplicaID) time.Duration {
	return now - max(s.of[id].at, s.firstAt)
}

// runsBelow reports whether a member has recently said that its disk ends before a slot.
func (s *diskReports) runsBelow(now time.Duration, id paxos.ReplicaID, slot paxos.Slot) bool {
	heard := &s.of[id]
	return heard.fresh(now) && heard.Kept < slot
}

// unsound reports whether a member has recently said that it knows of damage.
func (s *diskReports) unsound(now time.Duration, id paxos.ReplicaID) bool {
	heard := &s.of[id]
	return heard.fresh(now) && !heard.Sound
}

// damagedBefore reports whether a member has recently said that it knows of damage, and has yet to apply a slot.
func (s *diskReports) damagedBefore(now time.Duration, id paxos.ReplicaID, slot paxos.Slot) bool {
	return s.unsound(now, id) && s.of[id].Copies.Applied < slot
}

// logged takes the commit index that a sync will make durable. It follows one sync at a time.
func (s *diskReports) logged(commit paxos.Slot, sync uint64) {
	if s.sync == 0 {
		s.pending = commit
		s.sync = sync
	}
}

// synced takes the end of a sync.
func (s *diskReports) synced(sync uint64) {
	if s.sync != 0 && sync >= s.sync {
		s.kept = s.pending
		s.sync = 0
	}
}

// sendStanding follows each report.
func (r *Replica) sendStanding() {
	if r.others() == 0 {
		return
	}
	m := r.ownStanding()
	needed := r.neededDiscard()
	m.Ask, m.WithVotes = r.discardPermit.ask(needed)
	m.ForValues = needed == discardValues
	r.out.broadcast(r.others(), m)
	r.onStanding(r.id.Index, m)
}

// neededDiscard returns what this member must give up at present.
func (r *Replica) neededDiscard() discard {
	short, flows := r.download.Shortage(r.now.Mono), r.download.Flows()
	if short != nil && !flows && r.fitsWithoutValues(short) {
		return discardValues
	}
	crowded := r.reports.resources.Quarantined && r.diskBudget.crowded()
	return discardForSpace(short, flows, crowded)
}

// sound reports whether this member has the whole state, and knows of no damage.
func (r *Replica) sound() bool {
	return !r.suspect() && !r.healing.active && r.values.stats.DamagedFiles == 0 && r.download.Err() == nil
}

// ownStanding returns the standing of this member, without a question.
func (r *Replica) ownStanding() paxos.Standing {
	f, in := r.transferFacts(), r.download.Progress(r.now.Mono)
	m := paxos.Standing{
		Verified: r.verification.allFor(r.now.Mono),
		Kept:     max(r.diskReports.kept, r.snapshots.newest.Slot),
		Sound:    r.sound(),
		Stalled:  r.disk.fault(r.now.Mono) != nil,
		LastVote: lastVote(r.core),
		Copies: paxos.Copies{
			Applied: f.Applied, Digest: r.digests.ofRecent(f.Applied), Offered: r.transfers.Offered(f), Sending: r.transfers.Sending(),
			Receiving: in.Snapshot, Source: in.Source, Received: in.Bytes,
		},
	}
	if r.digests.lacksValue() && !r.healing.active {
		m.VerifiedLog = r.verification.logFor(r.now.Mono)
	}
	return m
}

// onStanding takes the standing of any member. A leader answers the question in it.
func (r *Replica) onStanding(from paxos.ReplicaID, m paxos.Standing) {
	r.diskReports.hear(r.now.Mono, from, m)
	r.verification.hear(r.now.Mono, from, m)
	if from != r.id.Index {
		r.transfersEnded(r.transfers.OnStanding(r.transferFacts(), from, &m, r.digests.ofRecent(m.Copies.Applied)))
		r.considerDiscardingValues()
	}
	if !r.leading {
		return
	}
	answer, given := judgePermit(holders{r.now.Mono, r.core, &r.diskReports}, from)
	switch {
	case !given:
	case from == r.id.Index:
		r.discardPermit.use(answer, r.neededDiscard(), r.core)
	default:
		r.out.send(from, answer)
	}
}
