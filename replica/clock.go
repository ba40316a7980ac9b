package replica

import (
	"time"

	"diskv/paxos"
	"diskv/replica/internal/logclock"
)

// This file connects the replica with package logclock, which has the rules for log time and dates. The
// members' clocks travel in their reports and their promises, so a new leader knows those of its voters
// before it stamps its first batch.

// EventWallClocks is the text of the event that wall clocks have advanced log time.
const EventWallClocks = "members were down together, by their wall clocks"

// LeaderTime returns the estimate of log time, in ns, and whether this replica
// leads. Only a leader's estimate is meaningful.
func (r *Replica) LeaderTime() (int64, bool) { return r.time(), r.leading }

// time returns the estimate of log time.
func (r *Replica) time() int64 { return r.clock.Now(r.now.Mono) }

// ownClock returns this member's clock report for the others.
func (r *Replica) ownClock() paxos.Clock {
	return r.clock.Report(logclock.Reading(r.now), r.core.Promised(), r.leading)
}

// stampPromises adds this member's clock to the outgoing promises.
func (r *Replica) stampPromises(messages []paxos.Envelope) {
	for i := range messages {
		if p, ok := messages[i].Message.(paxos.Promise); ok {
			p.Clock = r.ownClock()
			messages[i].Message = p
		}
	}
}

// tickClock makes a leader log a changed offset. It also warns of a wrong wall
// clock.
func (r *Replica) tickClock() {
	now := logclock.Reading(r.now)
	if r.leading && r.clock.NextOffset(now) != r.clock.Offset() {
		r.AdvanceTime()
	}
	switch ahead, wrong, changed := r.clock.CheckWall(now); {
	case changed && wrong:
		r.out.warn("this machine's clock differs from that of the group: set it, for instance with NTP", "ahead", ahead.Round(time.Millisecond).String())
	case changed:
		r.out.event("this machine's clock agrees with that of the group again")
	}
}

// LeadsIdly reports whether this member leads, and has applied all that it was asked to propose.
func (r *Replica) LeadsIdly() bool {
	return r.leading && len(r.proposals.queue)+len(r.proposals.waiting) == 0 && r.reads.timeEntry.slot == 0
}

// AdvanceTime makes a leader propose an empty batch. Log time then catches up
// with the leader's clock, and expired keys are removed without any request.
func (r *Replica) AdvanceTime() {
	if r.leading {
		r.reads.timeEntry.request()
	}
}
