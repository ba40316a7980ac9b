package logclock

import (
	"slices"
	"time"

	"diskv/paxos"
)

// Monotonic clocks stand still while machines sleep, so a key would outlive its date by the length of the sleep. Only the wall
// clocks show that time. So when those of a majority of the voters have jumped forward, the leader proposes a batch whose
// log time leaps by as much. The offset stays, and with it the date of each deadline.
//
// From the first sign of a jump until that batch is applied, the leader doubts its time, and its replica holds commands and
// reads. A read would show a key after its date, and the leap would end a time to live that has only just begun.
//
// Invariants:
//
//  1. A leap needs the clocks of a majority, all reported since the last known jump. So it does not follow from clocks that are wrong in turn.
//  2. A leap counts only the time beyond the highest date, and is shorter than maxDown.
//  3. The offset does not change during a doubt, because it would hide the jump.

// patience is the time for which a leader awaits the reports that confirm a jump. Members report at once when they notice one.
const patience = 2 * time.Second

// Peak is the highest date of a group whose clocks have since been set back, with the offset of that date. If they return to that offset,
// no time has passed. A peak lasts until a batch has a later date. The zero value is none.
type Peak struct{ Date, Offset int64 }

// Peak returns the peak after the last batch applied.
func (c *Clock) Peak() Peak { return c.peak }

// adoptOffset takes the offset of the next batch.
func (c *Clock) adoptOffset(s Stamp) {
	if c.peak == (Peak{}) && c.applied != 0 && s.Offset < c.offset-int64(tolerance) {
		c.peak = Peak{Date: s.Time + c.offset, Offset: c.offset}
	}
	if s.Time+s.Offset >= c.peak.Date {
		c.peak = Peak{}
	}
	c.offset = s.Offset
}

// highestOffset returns the offset up to which a jump of the date is no time that has passed.
func (c *Clock) highestOffset() int64 {
	if c.peak == (Peak{}) {
		return c.offset
	}
	return max(c.offset, c.peak.Offset)
}

// Outdated reports whether a leader should log a batch, because the offset has changed or the date has passed its peak.
func (c *Clock) Outdated(now Reading) bool {
	passed := c.peak != Peak{} && c.Now(now.Mono)+c.offset >= c.peak.Date
	return passed || c.NextOffset(now) != c.offset
}

// doubt is the state of a leader that waits to learn whether time has passed.
type doubt struct {
	active bool
	until  time.Duration // the end of the patience
}

// Doubts reports whether a leader must hold commands and reads until [Clock.Review] has decided.
func (c *Clock) Doubts() bool { return c.doubt.active }

// EndDoubt lets the leader trust its time again. The offset then follows any jump that is left.
func (c *Clock) EndDoubt() { c.doubt = doubt{} }

func (c *Clock) beginDoubt(mono time.Duration) {
	c.doubt = doubt{active: true, until: mono + patience}
}

// noteJump records that the wall clock of some member has jumped forward.
func (c *Clock) noteJump(mono time.Duration, leading bool) {
	c.jumpedAt = mono
	if leading {
		c.beginDoubt(mono)
	}
}

// Watch takes each reading of this member's clocks. It returns true if the wall clock has jumped, which the others must learn at once.
func (c *Clock) Watch(now Reading, leading bool) (jumped bool) {
	before := c.ahead
	c.ahead = now.Wall - int64(now.Mono)
	if before == 0 || near(c.ahead, before, tolerance) {
		return false
	}
	if c.ahead > before {
		c.noteJump(now.Mono, leading)
	}
	return true
}

// Review returns the time that has passed by the clocks of a majority, beyond log time. If there is none, it ends the doubt as soon as
// no report is missing. The result is exact only when all batches are applied.
func (c *Clock) Review(now Reading, self paxos.ReplicaID, voters paxos.Members) (leap time.Duration) {
	recent := now.Mono - patience
	wall, confirmed := c.majorityWall(now, self, voters, max(c.jumpedAt, recent))
	if leap := c.beyond(now.Mono, wall); confirmed && leap > 0 {
		return leap
	}
	wall, heard := c.majorityWall(now, self, voters, recent)
	majorityAhead := heard && c.beyond(now.Mono, wall) > 0
	ownUnconfirmed := !confirmed && c.beyond(now.Mono, now.Wall) > 0
	if now.Mono >= c.doubt.until || !majorityAhead && !ownUnconfirmed {
		c.EndDoubt()
	}
	return 0
}

// majorityWall returns the latest date that a majority of the voters has reached, by the reports since some time. ok is false if those are too few.
func (c *Clock) majorityWall(now Reading, self paxos.ReplicaID, voters paxos.Members, since time.Duration) (wall int64, ok bool) {
	walls := make([]int64, 0, paxos.MaxReplicas)
	for id := range voters.All() {
		switch h := &c.heard[id]; {
		case id == self:
			walls = append(walls, now.Wall)
		case h.at != 0 && h.at >= since:
			walls = append(walls, h.wall(now.Mono))
		}
	}
	if len(walls) < voters.Quorum() {
		return 0, false
	}
	slices.Sort(walls)
	return preferOwn(now, walls[len(walls)-voters.Quorum()]), true
}

// beyond returns the time that has passed beyond log time if a date is right, or 0.
func (c *Clock) beyond(mono time.Duration, wall int64) time.Duration {
	passed := time.Duration(wall - c.Now(mono) - c.highestOffset())
	if passed <= tolerance || passed >= maxDown {
		return 0
	}
	return passed
}

// Leap returns the times of a batch that leaps by the result of [Clock.Review]. This clock follows when the batch is applied.
func (c *Clock) Leap(mono, by time.Duration) (logTime, offset int64) {
	return c.Now(mono) + int64(by), c.highestOffset()
}
