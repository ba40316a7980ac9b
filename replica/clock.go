package replica

import (
	"time"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica/internal/logclock"
)

// This file connects the replica with package logclock, which has the rules for log time and dates. The
// members' clocks travel in their reports and their promises, so a new leader knows those of its voters
// before it stamps its first batch.

// EventWallClocks is the text of the event that wall clocks have advanced log time.
const EventWallClocks = "members were down together, by their wall clocks"

// EventLeap is the text of the event that a leader has proposed a leap of log time.
const EventLeap = "the date of a majority has jumped forward, so that time has passed"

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

// watchClock looks for a jump of this member's wall clock.
func (r *Replica) watchClock() {
	if r.clock.Watch(logclock.Reading(r.now), r.leading) {
		r.reports.sendAt = r.now.Mono
	}
}

// hearClock takes the clock of another member.
func (r *Replica) hearClock(from paxos.ReplicaID, c paxos.Clock) {
	if r.clock.Hear(r.now.Mono, from, c, r.leading) {
		r.reports.sendAt = r.now.Mono
	}
}

// reviewTime ends a leader's doubt about its time, or proposes the leap that will.
//
// The leap waits until all slots are applied, because one of them may have counted the same time. It also waits for the end of the
// followers' leases, whose bound on log time it would break.
func (r *Replica) reviewTime() {
	behind := r.core.Applied() < r.core.Last()
	isNew := r.clock.Applied() == 0 && !behind // the first batch takes the date as it is
	if isNew || r.levels.group < release.DateLeaps || r.machine.leaping == nil {
		r.clock.EndDoubt()
		return
	}
	if r.core.Applied() < r.leapSlot {
		return
	}
	leap := r.clock.Review(logclock.Reading(r.now), r.id.Index, r.Members().Voters)
	if leap == 0 || behind || r.core.Lent() {
		return
	}
	b := r.nextBatch(nil)
	b.Time, b.WallOffset = r.clock.Leap(r.now.Mono, leap)
	b.Leap = leap
	if slot, ok := r.core.Propose(paxos.KindBatch, appendBatch(nil, b)); ok {
		r.leapSlot = slot
		r.out.event(EventLeap, "time", leap.String())
	}
}

// restoreClock takes the times of a snapshot.
func (r *Replica) restoreClock(h SnapshotHeader) {
	r.clock.Restore(h.LogTime, h.WallOffset, logclock.Peak{Date: h.PeakDate, Offset: h.PeakOffset})
	r.machine.SetWallOffset(h.WallOffset)
}

// tickClock makes a leader log a changed offset. It also warns of a wrong wall
// clock.
func (r *Replica) tickClock() {
	now := logclock.Reading(r.now)
	if r.leading && r.clock.Outdated(now) {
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
