// Package lease has the three parties of a read lease, which lets a member answer a linearizable read
// without asking another one.
//
// A leader cannot know that it still leads, and a follower cannot know that it has every visible write. A
// lease gives each of them that knowledge for a short time:
//
//   - A [Voter] that confirms a round helps nobody else to an election for a while.
//   - So the [Grantor], a leader whose round a quorum has confirmed, is the only leader for nine tenths of that time.
//     It passes parts of the time on to followers, and meanwhile shows no slot that one of them lacks.
//   - So a [Holder] knows every slot that a client can have seen.
//
// Each party counts on its own monotonic clock. The one that gives a promise counts from a later moment than the
// one that relies on it, and for longer. So no clock may run slower than nine tenths of another. A reading of the
// own clock also names a round or a request, and the answer repeats it.
//
// The parties know neither ballots nor messages. Their caller gives them only the events of one term.
// docs/dev/protocol.md, Leases, has the argument.
package lease

import "time"

// Longest is the longest time for which a voter withholds after a round. It can never grow, because a
// process that starts must know how long its predecessor may have promised.
const Longest = 250 * time.Millisecond

// margin returns the part of a promised time on which its receiver may rely.
func margin(d time.Duration) time.Duration { return d * 9 / 10 }

// Voter knows how long a member must withhold its promise from candidates, including itself.
type Voter struct {
	round time.Duration // the newest one that it has confirmed in this term
	until time.Duration // for the rounds of this term
	fixed time.Duration // for all earlier rounds; no release ends it
}

// Begin starts the life of a process or of a disk. Its predecessor may just have confirmed a round.
func (v *Voter) Begin(now time.Duration) { v.fixed = max(v.fixed, now+Longest) }

// Confirm records a round. The clock was read after its arrival.
func (v *Voter) Confirm(now, round, length time.Duration) {
	v.round, v.until = max(v.round, round), max(v.until, now+min(length, Longest))
}

// Release ends the wait for this term, unless the voter has confirmed a later round than the named one.
func (v *Voter) Release(round time.Duration) {
	if v.round <= round {
		v.until = 0
	}
}

// EnterTerm begins a new term, whose leader cannot release the rounds of earlier ones.
func (v *Voter) EnterTerm() { *v = Voter{fixed: v.End()} }

// End returns the time from which the member may promise again.
func (v *Voter) End() time.Duration { return max(v.until, v.fixed) }
