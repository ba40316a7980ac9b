// Package logclock keeps the two times of a group.
//
// Every member must find the same keys expired at the same slot, so the leader stamps each batch
// with a time. If that were its wall clock, one wrong clock or a change of the leader would end
// times to live early, or bring expired keys back. So there are two times. Log time decides when a
// deadline has passed. It advances with the monotonic clocks of the members, and each leader
// continues that of its predecessor. Wall time only gives commands the date: each batch carries wall
// time minus log time, and that offset follows the median of the members' wall clocks. These advance
// log time only by what no monotonic clock has measured: a stop of all members ([Clock.Lead]), or a sleep ([Clock.Review]).
//
// All times of type int64 are in ns. A time.Duration named mono is a reading of the monotonic clock.
package logclock

import (
	"cmp"
	"slices"
	"time"

	"diskv/paxos"
)

// Reading is a reading of a machine's clocks.
type Reading struct {
	Mono time.Duration
	Wall int64 // since the Unix epoch
}

// Stamp is the part of a batch that concerns time.
type Stamp struct {
	Term   paxos.Ballot // of the leader that first proposed the batch
	Time   int64        // log time
	Offset int64        // wall time minus log time
}

// Clock is one member's knowledge of both times. The zero value knows nothing.
type Clock struct {
	applied int64 // log time of the last batch applied
	offset  int64 // wall time minus log time, of that batch
	peak    Peak

	log    int64 // log time at mono
	mono   time.Duration
	basis  paxos.ClockBasis
	term   paxos.Ballot // of the leader that set the time
	told   int64        // the last log time that this leader is known to have set
	logged Stamp        // of the last batch in the log at the start
	heard  [paxos.MaxReplicas]heardClock
	wrong  bool // this member's wall clock differs from the group's

	ahead    int64         // this member's wall clock minus its monotonic clock, at the last reading
	jumpedAt time.Duration // when it last noticed that some wall clock had jumped forward
	doubt    doubt
}

// heardClock is the newest clock report of another member.
type heardClock struct {
	paxos.Clock
	at    time.Duration
	ahead [3]int64 // sender's wall clock minus the own monotonic clock, for the last messages
}

const (
	// OffsetSlack is the smallest change of the offset. Smaller ones would only
	// make the date of a deadline flicker when another member leads.
	OffsetSlack = 200 * time.Millisecond
	// fresh is the time for which the clock of a silent member counts.
	fresh = time.Minute
	// tolerance is the largest difference between a correct wall clock and the median.
	tolerance = 2 * time.Second
	// maxDown is the longest time for which a whole group can have been down or asleep. A
	// longer time means that a machine has lost its date.
	maxDown = 365 * 24 * time.Hour
)

// Applied returns the log time of the last batch applied, or 0 before the first one.
func (c *Clock) Applied() int64 { return c.applied }

// Offset returns wall time minus log time, of the last batch applied.
func (c *Clock) Offset() int64 { return c.offset }

// Now returns the estimate of log time. A leader gives this time to its next batch.
func (c *Clock) Now(mono time.Duration) int64 { return max(c.applied, c.log+int64(mono-c.mono)) }

// Restore takes the times of a snapshot.
func (c *Clock) Restore(logTime, offset int64, peak Peak) {
	c.applied = logTime
	c.offset = offset
	c.peak = peak
}

// Replay records a batch in the log. It need not be chosen, because its time comes from a leader
// in any case.
func (c *Clock) Replay(s Stamp) {
	if later(c.logged.Term, c.logged.Time, s.Term, s.Time) {
		c.logged = s
	}
}

// later reports whether a leader of term t2 set log time s2 after a leader of term t1
// had set s1.
func later(t1 paxos.Ballot, s1 int64, t2 paxos.Ballot, s2 int64) bool {
	return t1.Less(t2) || t1 == t2 && s1 < s2
}

// Start ends the replay, and continues from the last batch in the log or the snapshot. It returns
// the date of that batch.
func (c *Clock) Start(mono time.Duration, promised paxos.Ballot) (date int64) {
	c.log, c.mono = c.applied, mono
	if c.logged.Time > c.applied {
		c.log = c.logged.Time
		c.adoptOffset(c.logged)
	}
	if c.log != 0 {
		c.basis = paxos.BasisLogged
		c.term = c.logged.Term
		c.told = c.log
		if c.logged.Time == 0 {
			c.term = promised // the snapshot covers all batches, and does not name their leader
		}
	}
	return c.log + c.offset
}

// Apply adopts the times of a batch that is applied.
func (c *Clock) Apply(mono time.Duration, s Stamp) {
	if s.Time > c.Now(mono) {
		c.log, c.mono = s.Time, mono
	}
	c.adoptOffset(s)
	c.applied = max(c.applied, s.Time)
}

// set continues log time from t. The leader of a term has set told, its last time that
// is known.
func (c *Clock) set(t int64, mono time.Duration, term paxos.Ballot, told int64) {
	c.log = t
	c.mono = mono
	c.basis = paxos.BasisSteady
	c.term = term
	c.told = told
}

// HearBatch adopts a leader's time from its proposal. So a member that has
// accepted a deadline also knows the time at which the leader set it.
func (c *Clock) HearBatch(mono time.Duration, s Stamp) {
	// Old batches are sent again, also by later leaders.
	if c.basis == paxos.BasisNone || later(c.term, c.told, s.Term, s.Time) {
		c.set(s.Time, mono, s.Term, s.Time)
	}
}

// Report returns this member's clock for the others.
func (c *Clock) Report(now Reading, promised paxos.Ballot, leading bool) paxos.Clock {
	t, told := c.Now(now.Mono), c.told
	if leading && c.term == promised { // otherwise it is only about to lead
		told = t
	}
	return paxos.Clock{Wall: now.Wall, Log: t, Date: t + c.highestOffset(), Basis: c.basis, Term: c.term, Told: told}
}

// Hear records another member's report. A follower adopts log time from the
// leader, or from a member that knows a later leader. Hear returns true if the sender's wall clock has
// jumped forward. The leader then needs a new report of this member.
func (c *Clock) Hear(mono time.Duration, from paxos.ReplicaID, told paxos.Clock, leading bool) (jumped bool) {
	h := &c.heard[from]
	ahead := told.Wall - int64(mono)
	jumped = h.at != 0 && told.Wall > h.wall(mono)+int64(tolerance)
	if jumped {
		c.noteJump(mono, leading)
	}
	if setBack := told.Wall < h.Wall-int64(tolerance); h.at == 0 || setBack {
		h.ahead = [3]int64{ahead, ahead, ahead}
	}
	h.Clock, h.at, h.ahead = told, mono, [3]int64{ahead, h.ahead[0], h.ahead[1]}
	if told.Basis == paxos.BasisSteady && !leading && c.yieldsTo(from, told) {
		c.set(told.Log, mono, told.Term, told.Told)
	}
	return jumped
}

// yieldsTo reports whether the running clock of another member is better than this one. A member
// that has just started keeps a newer time from its log, because the other clock may have
// missed a pause of the leader.
func (c *Clock) yieldsTo(from paxos.ReplicaID, told paxos.Clock) bool {
	if c.basis != paxos.BasisSteady {
		return c.basis == paxos.BasisNone || !later(told.Term, told.Told, c.term, c.told)
	}
	return c.term.Less(told.Term) || told.Term.Replica == from && later(c.term, c.told, told.Term, told.Told)
}

// Forget drops the reports of a member whose machine was replaced.
func (c *Clock) Forget(id paxos.ReplicaID) { c.heard[id] = heardClock{} }

func (h *heardClock) counts(mono time.Duration) bool { return h.at != 0 && mono-h.at < fresh }

// wall returns the sender's wall clock, by its least delayed message.
func (h *heardClock) wall(mono time.Duration) int64 { return int64(mono) + slices.Max(h.ahead[:]) }

// Lead continues log time when this member becomes the leader of a term. The voters have sent their
// clocks with their promises. Lead returns the time that only wall clocks have added, or 0.
//
// The estimate with the newest time of a leader counts. Others may be ahead if a
// leader had stood still, and would end the deadlines set since. Of equal ones the
// latest counts, because a member that stood still is behind.
//
// A member that has just started may know the newest time, but not its age. Then
// the wall clocks show the age. A single clock that is ahead of the others has no
// effect, and log time never passes the estimate of a member that ran.
//
// The clocks may also have jumped while nobody led, so the leader begins with a doubt.
func (c *Clock) Lead(now Reading, term paxos.Ballot) (downtime time.Duration) {
	own := c.Report(now, term, true)
	walls := []int64{own.Wall}
	var newest [paxos.BasisSteady + 1]paxos.Clock
	newest[own.Basis] = own
	for i := range c.heard {
		h := &c.heard[i]
		if !h.counts(now.Mono) {
			continue
		}
		silence := int64(now.Mono - h.at)
		walls = append(walls, h.Wall+silence)
		told := h.Clock
		if told.Basis == paxos.BasisSteady {
			told.Log += silence
		}
		if n := &newest[told.Basis]; n.Basis != told.Basis ||
			cmp.Or(n.Term.Compare(told.Term), cmp.Compare(n.Told, told.Told), cmp.Compare(n.Log, told.Log)) < 0 {
			*n = told
		}
	}
	logged, steady := newest[paxos.BasisLogged], newest[paxos.BasisSteady]
	var t int64
	switch {
	case logged.Basis == paxos.BasisNone && steady.Basis == paxos.BasisNone:
		t = lowerMedian(walls)
	case logged.Basis == paxos.BasisNone || steady.Basis != paxos.BasisNone && !later(steady.Term, steady.Told, logged.Term, logged.Told):
		t = steady.Log
	default:
		down := lowerMedian(walls) - logged.Date
		if down >= int64(maxDown) {
			down = 0
		}
		if steady.Basis != paxos.BasisNone {
			down = min(down, steady.Log-logged.Log)
		}
		downtime = time.Duration(max(down, 0))
		t = logged.Log + int64(downtime)
	}
	c.set(t, now.Mono, term, t)
	c.beginDoubt(now.Mono)
	return downtime
}

// StepDown records the last time that this member may have set as the leader.
func (c *Clock) StepDown(mono time.Duration, self paxos.ReplicaID) {
	c.EndDoubt()
	if c.term.Replica == self {
		t := c.Now(mono)
		c.set(t, mono, c.term, t)
	}
}

// lowerMedian returns the latest time that a majority of the given times has
// reached.
func lowerMedian(times []int64) int64 {
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// medianWall returns the median of the members' wall clocks. If their number is
// even, the time of the last batch decides.
func (c *Clock) medianWall(now Reading) int64 {
	walls := append(make([]int64, 0, paxos.MaxReplicas+1), now.Wall)
	for i := range c.heard {
		if h := &c.heard[i]; h.counts(now.Mono) {
			walls = append(walls, h.wall(now.Mono))
		}
	}
	if len(walls)%2 == 0 {
		walls = append(walls, c.Now(now.Mono)+c.offset)
	}
	return lowerMedian(walls)
}

// preferOwn returns this member's wall clock, which has no delay, if it agrees with the date of the group. Otherwise it returns that date.
func preferOwn(now Reading, date int64) int64 {
	if near(now.Wall, date, tolerance) {
		return now.Wall
	}
	return date
}

// NextOffset returns the offset for a new batch, by the median of the wall clocks.
func (c *Clock) NextOffset(now Reading) int64 {
	if c.Doubts() {
		return c.offset
	}
	wall := preferOwn(now, c.medianWall(now))
	if offset := wall - c.Now(now.Mono); !near(offset, c.offset, OffsetSlack) {
		return offset
	}
	return c.offset
}

// near reports whether two times differ by at most d.
func near(a, b int64, d time.Duration) bool { return max(a, b)-min(a, b) <= int64(d) }

// CheckWall compares this member's wall clock with the median. changed means that the last call had
// another result for wrong.
func (c *Clock) CheckWall(now Reading) (ahead time.Duration, wrong, changed bool) {
	ahead = time.Duration(now.Wall - c.medianWall(now))
	wrong = ahead.Abs() > tolerance
	changed, c.wrong = wrong != c.wrong, wrong
	return ahead, wrong, changed
}
