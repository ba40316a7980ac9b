package sim

import (
	"slices"
	"time"

	"diskv/paxos"
)

// ambush produces the interleaving against which the recovery rules protect. Random faults
// alone find it in one of many thousand runs. In a group of five:
//
//  1. The leader is cut off until another member, the usurper, starts an election.
//  2. The usurper's Prepare reaches only one voter. The voter's promise is delayed, and
//     the usurper freezes.
//  3. The voter loses its disk. The leader continues, and the others vote to readmit the
//     voter. One of them, the witness, accepts that and is then cut off.
//  4. The next slot is chosen with the voter's new vote.
//  5. The old promise arrives. The usurper and the witness can reach only each other.
//
// If the old promise still counted, these two members and the voter would be a majority
// that does not know the new slot.
//
// All other faults of the run continue meanwhile. Many attempts therefore fail, and some
// take a different course.
type ambush struct {
	w      *group
	phase  ambushPhase
	until  time.Duration // the attempt ends at this time
	ballot paxos.Ballot  // the usurper's ballot

	leader, usurper, voter *node

	incarnation uint64 // nonce of the voter's new disk
	witnesses   map[paxos.ReplicaID]bool
	rejoined    paxos.Slot // slot of the Rejoin
	promise     []packet
}

type ambushPhase int

const (
	ambushRest    ambushPhase = iota
	ambushElect               // waits for a candidate
	ambushPromise             // waits for the voter's promise
	ambushReturn              // waits for the voter's readmission
	ambushChoose              // waits for a slot chosen with the voter's new vote
	ambushSprung              // the old promise has arrived
)

// ambushLook is the polling interval of an ambush.
const ambushLook = time.Millisecond

// startAmbush runs ambushes one after the other until the faults stop.
func (w *group) startAmbush() {
	a := &ambush{w: w}
	w.ambush = a
	if !w.plan.ambush {
		return
	}
	var look func()
	look = func() {
		if w.calm || w.doomed {
			a.end()
			return
		}
		a.step()
		w.after(ambushLook, look)
	}
	a.until = w.faultDice.around(time.Second)
	w.after(ambushLook, look)
}

// end abandons the current attempt.
func (a *ambush) end() {
	a.w.net.trap = links[bool]{}
	*a = ambush{w: a.w, until: a.w.now + a.w.faultDice.around(4*a.timeout())}
}

func (a *ambush) timeout() time.Duration { return a.w.plan.replica.ElectionTimeout }

func (a *ambush) next(p ambushPhase, within time.Duration) {
	a.phase, a.until = p, a.w.now+within
}

// others calls f for every member except the given ones.
func (a *ambush) others(f func(*node), but ...*node) {
	for _, n := range a.w.nodes {
		if !slices.Contains(but, n) {
			f(n)
		}
	}
}

// set cuts or restores a link for this ambush only.
func (a *ambush) set(from, to *node, cut bool) { a.w.net.trap[from.host][to.host] = cut }

func (a *ambush) step() {
	w := a.w
	if a.phase != ambushRest && w.now > a.until {
		a.end()
		return
	}
	if a.usurper != nil && a.usurper.frozen && a.phase < ambushSprung {
		a.usurper.paused = w.now + 2*ambushLook
	}
	switch a.phase {
	case ambushRest:
		if w.now > a.until {
			a.lay()
		}
	case ambushElect:
		a.others(func(n *node) {
			if a.phase == ambushElect && n.rep != nil && n.rep.Status().Role == "candidate" {
				a.usurp(n)
			}
		}, a.leader)
	case ambushPromise:
		if len(a.promise) > 0 {
			a.lose()
		}
	case ambushReturn:
		if a.rejoined != 0 && a.voter.intact() {
			a.next(ambushChoose, 8*a.timeout())
		}
	case ambushChoose:
		if w.check.through > a.rejoined {
			a.spring()
		}
	case ambushSprung:
	}
}

// lay starts an attempt if all members are healthy.
func (a *ambush) lay() {
	w := a.w
	a.leader = w.leader()
	if a.leader == nil || len(w.nodes) < 5 || w.choose(func(n *node) bool { return !n.intact() || n.rep == nil || n.paused > w.now }) != nil {
		a.end()
		return
	}
	a.others(func(n *node) { a.set(a.leader, n, true) }, a.leader)
	a.next(ambushElect, 3*a.timeout())
}

// usurp lets the candidate's Prepare reach only one voter. It also reconnects the leader to
// all members except the candidate.
func (a *ambush) usurp(n *node) {
	w := a.w
	a.usurper = n
	a.ballot = n.rep.Status().Ballot
	a.voter = w.choose(func(n *node) bool { return n != a.leader && n != a.usurper })
	if a.voter == nil { // the group has shrunk
		a.end()
		return
	}
	a.others(func(n *node) {
		a.set(a.leader, n, n == a.usurper)
		a.set(n, a.usurper, true)
		a.set(a.usurper, n, n != a.voter)
	}, a.usurper)
	a.next(ambushPromise, a.timeout())
}

// keeps withholds the voter's promise.
func (a *ambush) keeps(e paxos.Envelope, p packet) bool {
	if a.phase != ambushPromise || p.from != a.voter || p.to != a.usurper {
		return false
	}
	m, ok := e.Message.(paxos.Promise)
	if ok && m.Ballot == a.ballot && !m.More {
		a.promise = append(a.promise, p)
	}
	return ok
}

// lose freezes the usurper and destroys the voter's disk.
func (a *ambush) lose() {
	w := a.w
	if !w.mayLose(a.voter) {
		a.end()
		return
	}
	w.freeze(a.usurper, 2*ambushLook)
	a.set(a.usurper, a.voter, true)
	a.voter.crash()
	w.loseDisk(a.voter, w.faultDice.chance(w.plan.bootstrap))
	a.incarnation = a.voter.disk.id.Incarnation.Nonce
	a.witnesses = make(map[paxos.ReplicaID]bool)
	voter := a.voter
	w.after(w.faultDice.between(0, 5*time.Millisecond), func() { w.revive(voter) })
	a.next(ambushReturn, 12*a.timeout())
}

// held handles a Rejoin on a member's disk. The first members with it, apart from the
// leader, become witnesses.
func (a *ambush) held(n *node, s paxos.Slot, r paxos.Rejoin) {
	if a.phase != ambushReturn || r.Incarnation.Nonce != a.incarnation {
		return
	}
	a.rejoined = s
	if n == a.leader || n == a.voter || n == a.usurper || a.witnesses[n.id] || len(a.witnesses) > len(a.w.nodes)/2-2 {
		return
	}
	a.witnesses[n.id] = true
	a.others(func(o *node) { a.set(o, n, true) }, n)
}

// spring delivers the promise of the old incarnation. It resumes the usurper and connects
// it to the witnesses.
func (a *ambush) spring() {
	w := a.w
	if len(a.witnesses) == 0 || a.usurper.rep == nil || !a.usurper.frozen {
		a.end()
		return
	}
	w.mark("ambush")
	w.printf("the promise of member %d for ballot %v is released", a.voter.id, a.ballot)
	for _, n := range w.nodes {
		cut := !a.witnesses[n.id]
		a.others(func(o *node) {
			if a.witnesses[n.id] {
				a.set(n, o, o != a.usurper)
			}
		}, n)
		if n != a.usurper {
			a.set(a.usurper, n, cut)
			a.set(n, a.usurper, cut && n != a.voter)
		}
	}
	for _, k := range a.promise {
		w.net.release(k, 0)
	}
	a.next(ambushSprung, a.timeout())
}

// freeze suspends a process together with its monotonic clock, like a suspended machine.
func (w *group) freeze(n *node, d time.Duration) {
	if n.rep == nil || n.frozen || n.paused > w.now {
		return
	}
	n.frozen, n.frozenAt = true, w.now
	n.paused = w.now + d
	w.mark("process and clock frozen")
	w.printf("member %d and its clock stand still", n.id)
}
