package replica

import (
	"cmp"
	"slices"
	"time"

	"diskv/internal/wire"
	"diskv/paxos"
)

// clock keeps the two times of a group.
//
// Log time decides when a deadline has passed. It advances with the monotonic
// clocks of the members. So a change of a wall clock never ends a time to live
// early or late. Wall time gives commands the date. Each batch carries wall
// time minus log time.
type clock struct {
	log    int64 // log time at mono
	mono   time.Duration
	basis  paxos.ClockBasis
	term   paxos.Ballot // ballot of the leader that set the time
	told   int64        // the last log time that this leader is known to have set
	offset int64        // wall time minus log time, of the last batch applied
	logged Batch        // last batch in the log at the start, without its commands
	heard  [paxos.MaxReplicas]heardClock
	wrong  bool // this member's wall clock differs from the group's
}

// heardClock is the newest clock report of another member.
type heardClock struct {
	paxos.Clock
	at    time.Duration
	ahead [3]int64 // sender's wall clock minus the own monotonic clock, for the last messages
}

const (
	// clockFresh is the time for which the clock of a silent member counts.
	clockFresh = time.Minute
	// clockTolerance is the largest difference between a correct wall clock and
	// the median.
	clockTolerance = 2 * time.Second
	// offsetSlack is the smallest change of the offset. Smaller ones would only
	// make the date of a deadline flicker when another member leads.
	offsetSlack = 200 * time.Millisecond
	// maxDown is the longest time for which a whole group can have been down. A
	// longer time means that a machine has lost its date.
	maxDown = 365 * 24 * time.Hour
)

// EventWallClocks is the text of the event that wall clocks have advanced log time.
const EventWallClocks = "members were down together, by their wall clocks"

// replay records the time of an entry in the log. The entry need not be chosen,
// because its time comes from a leader in any case.
func (c *clock) replay(e paxos.Entry) {
	if b, ok := batchHead(e); ok && later(c.logged.Origin, c.logged.Time, b.Origin, b.Time) {
		c.logged = b
	}
}

// later reports whether a leader of term t2 set log time s2 after a leader of term t1
// had set s1.
func later(t1 paxos.Ballot, s1 int64, t2 paxos.Ballot, s2 int64) bool {
	return t1.Less(t2) || t1 == t2 && s1 < s2
}

// batchHead returns the batch of an entry without its commands. It returns
// false for another kind of entry.
func batchHead(e paxos.Entry) (Batch, bool) {
	if e.Kind != paxos.KindBatch {
		return Batch{}, false
	}
	r := wire.NewReader(e.Value)
	_ = r.Uint8()
	b := readBatchHead(r)
	return b, r.Err() == nil
}

// startClock continues from the time of the last batch in the log or the
// snapshot.
func (r *Replica) startClock() {
	c := &r.clock
	c.log, c.mono = r.logTime, r.now.Mono
	if c.logged.Time > r.logTime {
		c.log, c.offset = c.logged.Time, c.logged.WallOffset
	}
	if c.log != 0 {
		c.basis, c.term, c.told = paxos.BasisLogged, c.logged.Origin, c.log
		if c.logged.Time == 0 && r.core != nil {
			c.term = r.core.Promised() // the snapshot covers all batches, and does not name their leader
		}
	}
}

// stampClocks adds this member's clock to the outgoing promises.
func (r *Replica) stampClocks(messages []paxos.Envelope) {
	for i := range messages {
		if p, ok := messages[i].Message.(paxos.Promise); ok {
			p.Clock = r.ownClock()
			messages[i].Message = p
		}
	}
}

// followClock adopts the times of a batch that is applied.
func (r *Replica) followClock(b Batch) {
	if b.Time > r.time() {
		r.clock.log, r.clock.mono = b.Time, r.now.Mono
	}
	r.logTime = max(r.logTime, b.Time)
	r.clock.offset = b.WallOffset
}

// set continues log time from t. The leader of a term has set told, its last time that
// is known.
func (c *clock) set(t int64, now time.Duration, term paxos.Ballot, told int64) {
	c.log, c.mono, c.basis, c.term, c.told = t, now, paxos.BasisSteady, term, told
}

// hearBatches adopts a leader's time from its proposals. So a member that has
// accepted a deadline also knows the time at which the leader set it.
func (r *Replica) hearBatches(m paxos.Accept) {
	for i := len(m.Entries) - 1; i >= 0; i-- {
		b, ok := batchHead(m.Entries[i])
		if !ok {
			continue
		}
		// Old batches are sent again, also by later leaders.
		if c := &r.clock; c.basis == paxos.BasisNone || later(c.term, c.told, b.Origin, b.Time) {
			c.set(b.Time, r.now.Mono, b.Origin, b.Time)
		}
		return
	}
}

// time returns the estimate of log time. A leader gives this time to its next
// batch.
func (r *Replica) time() int64 {
	return max(r.logTime, r.clock.log+int64(r.now.Mono-r.clock.mono))
}

// ownClock returns this member's clock report for the others.
func (r *Replica) ownClock() paxos.Clock {
	t, told := r.time(), r.clock.told
	if r.leading && r.clock.term == r.core.Promised() { // otherwise it is only about to lead
		told = t
	}
	return paxos.Clock{Wall: r.now.Wall, Log: t, Date: t + r.clock.offset, Basis: r.clock.basis, Term: r.clock.term, Told: told}
}

// hearClock records another member's clock report. It adopts log time from the
// leader, or from a member that knows a later leader.
func (r *Replica) hearClock(from paxos.ReplicaID, told paxos.Clock) {
	c := &r.clock
	h := &c.heard[from]
	ahead := told.Wall - int64(r.now.Mono)
	if h.at == 0 {
		h.ahead = [3]int64{ahead, ahead, ahead}
	}
	h.Clock, h.at, h.ahead = told, r.now.Mono, [3]int64{ahead, h.ahead[0], h.ahead[1]}
	if told.Basis == paxos.BasisSteady && !r.leading && c.yieldsTo(from, told) {
		c.set(told.Log, r.now.Mono, told.Term, told.Told)
	}
}

// yieldsTo reports whether the running clock of another member is better than this one. A member
// that has just started keeps a newer time from its log, because the other clock may have
// missed a pause of the leader.
func (c *clock) yieldsTo(from paxos.ReplicaID, told paxos.Clock) bool {
	if c.basis != paxos.BasisSteady {
		return c.basis == paxos.BasisNone || !later(told.Term, told.Told, c.term, c.told)
	}
	return c.term.Less(told.Term) || told.Term.Replica == from && later(c.term, c.told, told.Term, told.Told)
}

// freshClocks yields every recent clock report.
func (r *Replica) freshClocks(yield func(h *heardClock) bool) {
	for i := range r.clock.heard {
		if h := &r.clock.heard[i]; h.at != 0 && r.now.Mono-h.at < clockFresh && !yield(h) {
			return
		}
	}
}

// leadClock continues log time when this replica becomes the leader. The voters
// have sent their clocks with their promises.
//
// The estimate with the newest time of a leader counts. Others may be ahead if a
// leader had stood still, and would end the deadlines set since. Of equal ones the
// latest counts, because a member that stood still is behind.
//
// A member that has just started may know the newest time, but not its age. Then
// the wall clocks show the age. A single clock that is ahead of the others has no
// effect, and log time never passes the estimate of a member that ran.
func (r *Replica) leadClock() {
	own := r.ownClock()
	walls := []int64{own.Wall}
	var newest [paxos.BasisSteady + 1]paxos.Clock
	newest[own.Basis] = own
	for h := range r.freshClocks {
		silence := int64(r.now.Mono - h.at)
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
		t = logged.Log
		if down > 0 {
			t += down
			r.event(EventWallClocks, "time", time.Duration(down).String())
		}
	}
	r.clock.set(t, r.now.Mono, r.core.Promised(), t)
	r.reports.sendAt = r.now.Mono
}

// leaveClock records the last time that this replica may have set as the leader.
func (r *Replica) leaveClock() {
	if c := &r.clock; c.term.Replica == r.id.Index {
		t := r.time()
		c.set(t, r.now.Mono, c.term, t)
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
func (r *Replica) medianWall() int64 {
	walls := append(make([]int64, 0, paxos.MaxReplicas+1), r.now.Wall)
	for h := range r.freshClocks {
		walls = append(walls, int64(r.now.Mono)+slices.Max(h.ahead[:])) // the least delayed message
	}
	if len(walls)%2 == 0 {
		walls = append(walls, r.time()+r.clock.offset)
	}
	return lowerMedian(walls)
}

// wallOffset returns the offset for a batch. It uses this member's wall clock
// if that agrees with the median, and otherwise the median.
func (r *Replica) wallOffset() int64 {
	wall, median := r.now.Wall, r.medianWall()
	if !near(wall, median, clockTolerance) {
		wall = median
	}
	if offset := wall - r.time(); !near(offset, r.clock.offset, offsetSlack) {
		return offset
	}
	return r.clock.offset
}

// near reports whether two times in ns differ by at most d.
func near(a, b int64, d time.Duration) bool { return max(a, b)-min(a, b) <= int64(d) }

// tickClock makes a leader log a changed offset. It also warns of a wrong wall
// clock.
func (r *Replica) tickClock() {
	if r.leading && r.wallOffset() != r.clock.offset {
		r.AdvanceTime()
	}
	off := time.Duration(r.now.Wall - r.medianWall())
	if wrong := off.Abs() > clockTolerance; wrong != r.clock.wrong {
		r.clock.wrong = wrong
		if wrong {
			r.warn("this machine's clock differs from that of the group: set it, for instance with NTP", "ahead", off.Round(time.Millisecond).String())
		} else {
			r.event("this machine's clock agrees with that of the group again")
		}
	}
}
