package paxos

import (
	"cmp"
	"time"

	"diskv/paxos/internal/lease"
)

// This file connects the core with package lease, which has the rules of time. The core adds those of terms and
// members. A lease only saves a question: without one, a read takes the path of [Core.Read] or [Core.AskRead].

// LongestLease bounds the time for which a lease delays an election or a write.
const LongestLease = lease.Longest

var _ = [1]struct{}{}[lease.Members-MaxReplicas] // both are equal

// Lending has the facts of a leader's caller about leases.
type Lending struct {
	On bool
	// Settled is a slot up to which no element waits for a blocked client. A holder shows no change of a later one.
	Settled Slot
	Time    int64 // the present log time, in ns
	// EarlyReads releases a confirmed read once its index is chosen. The caller then sees to it that no chosen slot is missed.
	EarlyReads bool
}

// Lend sets the facts for the next [Core.Ready].
func (c *Core) Lend(l Lending) { c.lead.lending = l }

// ReadLease describes the knowledge of a member with a lease. It may answer a read that had arrived before the
// last [Core.Tick] from its applied state, if no slot after Certain, up to Last, touches the read.
type ReadLease struct {
	Until         time.Duration
	Certain, Last Slot
	// LatestTime is a log time that the leader has not passed. It is 0 at the leader, which knows the time.
	LatestTime int64
}

// ReadLease returns the lease of this member, if it has one.
func (c *Core) ReadLease() (l ReadLease, ok bool) {
	switch {
	case c.lends():
		l = ReadLease{Until: c.lead.grantor.End(), Certain: c.applied, Last: c.commit}
	case c.mayHold():
		h := &c.holder
		l = ReadLease{Until: h.End(uint64(c.held)), Certain: Slot(h.Certain(uint64(c.applied))), Last: c.held, LatestTime: h.LatestTime(c.now)}
	}
	return l, c.now < l.Until
}

// Lent reports whether a follower may have a lease from this leader.
func (c *Core) Lent() bool { return c.lead.grantor.Lent() }

// WantLease makes this member keep a lease for a while, if it can get one.
func (c *Core) WantLease() {
	if c.role == Leader {
		c.lead.grantor.Want(c.now)
	} else {
		c.holder.Want(c.now)
	}
}

// RetireLease returns a follower's lease, and asks for no other. Then no write waits for the process when it ends.
func (c *Core) RetireLease() {
	c.holder.Retire()
	if c.holder.Awaited(c.now) {
		c.returnLease()
	}
}

// Suspended reports that the monotonic clock may have stood still since the last [Core.Tick]. The member's own
// lease ends. Its promises to others only last longer.
func (c *Core) Suspended() {
	c.lead.grantor.Void()
	c.holder.Void(c.now)
}

// Entry returns the accepted entry of a slot, if it is in memory.
func (c *Core) Entry(s Slot) (Entry, bool) {
	if e := c.window.get(s); e != nil {
		return e.Entry, true
	}
	return Entry{}, false
}

// leaseTiming fits the leases into the other times. A voter withholds for less than an election timeout, so
// that a failover does not wait for it.
func (c *Core) leaseTiming() lease.Timing {
	length := min(cmp.Or(c.cfg.LeaseTime, c.cfg.ElectionTimeout*5/6), lease.Longest)
	return lease.Timing{Length: length, Interval: min(max(c.cfg.Heartbeat, length/5), length*2/5), Patience: c.cfg.Heartbeat / 4}
}

// withholds reports whether this member must neither promise a new ballot nor campaign. The only voter owes that to nobody.
func (c *Core) withholds() bool { return c.now < c.voter.End() && !c.alone() }

// awaitEndOfLeases postpones an election. The voters stop withholding at nearly the same time, so chance parts them.
func (c *Core) awaitEndOfLeases() {
	c.becomeFollower()
	c.electionAt = c.voter.End() + time.Duration(c.cfg.Rand.Int64N(int64(c.cfg.Heartbeat)))
}

// Restarted tells a leader that a member has a new process, which withholds its promise at first.
func (c *Core) Restarted(id ReplicaID) {
	if c.cfg.Leases {
		c.lead.peers[id].promisesAt = c.now + lease.Longest
	}
}

// Withholding returns the members whose process or disk is so new that they would delay an election. It is valid on a leader.
func (c *Core) Withholding() Members {
	return c.members.All().Where(func(id ReplicaID) bool { return c.now < c.lead.peers[id].promisesAt })
}

// recallMoved takes the leases of the machines that a Change will put out of reach. Writes would wait for their end.
func (c *Core) recallMoved(next *Membership) {
	for id := range c.members.Voters.All() {
		if c.lead.grantor.Holds(uint8(id)) && (next.Places[id].Since != c.members.Places[id].Since || next.Places[id].Moved && next.Places[id].Address != c.members.Places[id].Address) {
			c.lead.grantor.Ban(c.now, uint8(id))
		}
	}
}

// beginVoting starts the life of a process, or of a readmitted disk.
func (c *Core) beginVoting() {
	if c.cfg.Leases {
		c.voter.Begin(c.now)
	}
}

// setTerm begins the term of a ballot. The leases of the last one end.
func (c *Core) setTerm(b Ballot) {
	c.term = b
	c.voter.EnterTerm()
	c.holder.EnterTerm()
}

// lends reports whether this member leads, and may have and grant leases. Below a barrier, later voters may have a
// leader already. And an adopted slot may have a later time than this leader's clock.
func (c *Core) lends() bool {
	l := &c.lead
	return c.role == Leader && l.lending.On && l.barrier == 0 && !c.transfers() && c.applied >= l.adopted && !c.alone()
}

func (c *Core) mayHold() bool {
	return c.role == Follower && c.cfg.Leases && c.votes() && c.promised == c.term && c.term.Replica != c.cfg.ID
}

func (c *Core) onLease(env Envelope, m Lease) {
	switch {
	case m.Step == LeaseRound:
		follows := c.follow(env.From, m.Ballot)
		if follows && c.mayHold() {
			c.voter.Confirm(c.now, m.Round, m.Length)
			c.confirmLease(m.Round, c.holder.Ask(c.now, 0))
		}
	case m.Ballot != c.term:
	case c.role == Leader:
		c.onLeaseAtLeader(env, m)
	case env.From != c.term.Replica:
	case m.Step == LeaseGrant && m.Process == c.cfg.Process:
		c.holder.Take(lease.Grant{Request: m.request(), Length: m.Length, Slot: uint64(m.Slot), Time: m.Time})
		c.holder.Settle(uint64(m.Settled))
	case m.Step == LeaseSettled:
		c.holder.Settle(uint64(m.Settled))
	case m.Step == LeaseRecall:
		c.returnLease()
	case m.Step == LeaseRelease:
		c.voter.Release(m.Round)
	}
}

func (m Lease) request() lease.Request { return lease.Request{Process: m.Process, AskedAt: m.AskedAt} }

// confirmLease confirms a round, unless that is 0, and may ask for a lease.
func (c *Core) confirmLease(round time.Duration, asks bool) {
	m := Lease{Step: LeaseConfirm, Ballot: c.term, Round: round, Process: c.cfg.Process, Slot: c.held}
	if asks {
		m.AskedAt = c.now
	}
	c.send(c.term.Replica, m)
}

// askForLease sends a follower's request while no rounds arrive, whose confirmations would carry it.
func (c *Core) askForLease() {
	if !c.hasLeader || !c.mayHold() {
		return
	}
	if c.holder.Ask(c.now, lease.Longest/2) {
		c.confirmLease(0, true)
	}
}

func (c *Core) returnLease() {
	c.holder.Return(c.now)
	c.send(c.term.Replica, Lease{Step: LeaseReturn, Ballot: c.term, Process: c.cfg.Process, AskedAt: c.now})
}

// heldForLease follows each Accept that a voter has taken.
func (c *Core) heldForLease(m *Accept) {
	if m.Blocked {
		c.holder.Unsettle(uint64(m.First) + uint64(len(m.Entries)) - 1)
	}
	if c.holder.Awaited(c.now) {
		c.send(c.term.Replica, Lease{Step: LeaseHeld, Ballot: c.term, Process: c.cfg.Process, Slot: c.held})
	}
}

func (c *Core) onLeaseAtLeader(env Envelope, m Lease) {
	g, from := &c.lead.grantor, uint8(env.From)
	switch m.Step {
	case LeaseConfirm:
		g.Held(from, m.Process, uint64(m.Slot))
		if c.countable(env) {
			c.countConfirmation(env.From, m)
		}
	case LeaseHeld:
		g.Held(from, m.Process, uint64(m.Slot))
	case LeaseReturn:
		g.Returned(from, m.request())
		c.tickTransfer()
	default:
		return
	}
	if c.role == Leader { // the sender's vector may have ended the leadership
		c.advanceCommit()
	}
}

// countConfirmation takes a vote for the leader's lease, and the request in it.
func (c *Core) countConfirmation(from ReplicaID, m Lease) {
	l := &c.lead
	if p := &l.peers[from]; m.Round > p.leaseRound && m.Round <= l.grantor.Round() {
		p.leaseRound = m.Round
		var rounds [MaxReplicas]uint64
		c.voters(func(id ReplicaID) { rounds[id] = uint64(l.peers[id].leaseRound) })
		rounds[c.cfg.ID] = uint64(l.grantor.Round())
		l.grantor.Confirmed(time.Duration(c.members.Voters.reached(&rounds)))
	}
	if m.AskedAt != 0 && c.members.Voters.Has(from) {
		l.grantor.Ask(c.now, uint8(from), m.request())
		c.Serving(from)
	}
}

// visible returns the last of the chosen slots that a leader may commit. Once it has committed a barrier, voters that
// withhold nothing can elect a leader. So all leases must have ended before.
func (c *Core) visible(chosen Slot) Slot {
	l := &c.lead
	if l.barrier != 0 {
		if !c.releaseVoters(false) {
			chosen = min(chosen, l.barrier-1)
		}
	}
	return Slot(l.grantor.Visible(c.now, uint64(chosen)))
}

// releaseVoters lets a successor be elected at once. It fails while a follower may have a lease. again repeats
// the messages.
func (c *Core) releaseVoters(again bool) bool {
	g := &c.lead.grantor
	ok, news := g.Release()
	if ok && g.Round() != 0 && (news || again) {
		c.voter.Release(g.Round())
		c.peers(func(id ReplicaID) { c.send(id, Lease{Step: LeaseRelease, Ballot: c.term, Round: g.Round()}) })
	}
	return ok
}

// flushLeases sends a leader's rounds, grants and recalls. It precedes the entries.
func (c *Core) flushLeases() {
	l := &c.lead
	g := &l.grantor
	if g.Idle(c.now) {
		return
	}
	lends := c.lends()
	begun := false
	if lends {
		begun = g.BeginRound(c.now)
	}
	if begun {
		c.voter.Confirm(c.now, g.Round(), g.Length)
		c.voters(func(id ReplicaID) {
			c.send(id, Lease{Step: LeaseRound, Ballot: c.term, Round: g.Round(), Length: g.Length})
		})
	}
	c.peers(func(id ReplicaID) {
		p := &l.peers[id]
		starved := p.busy || p.snapshot || p.learner || c.Spares(id) // it gets no entries, so all writes would wait
		if g.Recall(c.now, uint8(id), !lends || starved) {
			c.send(id, Lease{Step: LeaseRecall, Ballot: c.term})
		}
		if lends && !starved && (g.Holds(uint8(id)) || p.next > c.commit) {
			c.grantLease(id)
		}
		if g.Settle(uint8(id), uint64(l.lending.Settled)) {
			c.send(id, Lease{Step: LeaseSettled, Ballot: c.term, Settled: l.lending.Settled})
		}
		if g.Holds(uint8(id)) {
			c.Announce(id, c.held) // it leaves the reserve, and soon applies what it doubts
		}
	})
	l.supplyAt = min(l.supplyAt, g.NextTick(c.now))
}

func (c *Core) grantLease(to ReplicaID) {
	l := &c.lead
	if g, ok := l.grantor.Grant(c.now, uint8(to), uint64(c.held)); ok {
		c.send(to, Lease{
			Step: LeaseGrant, Ballot: c.term, Process: g.Process, AskedAt: g.AskedAt, Length: g.Length, Slot: Slot(g.Slot),
			Settled: l.lending.Settled, Time: l.lending.Time,
		})
	}
}
