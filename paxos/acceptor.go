package paxos

import (
	"bytes"
	"time"
)

// onPrepare handles phase 1 at an acceptor.
func (c *Core) onPrepare(from ReplicaID, m Prepare) {
	c.seen(m.Ballot)
	if !c.votes() {
		if c.recovering && !c.hasLeader {
			c.send(from, Progress{Ballot: m.Ballot, Held: c.commit}) // see onAbstention
		}
		return
	}
	if m.Ballot.Less(c.promised) {
		c.send(from, Nack{Ballot: m.Ballot, Promised: c.promised})
		return
	}
	if m.Ballot.Replica != from {
		return // a ballot belongs to one replica
	}
	if c.promised.Less(m.Ballot) && c.withholds() {
		return // the candidate asks again
	}
	// A candidate that lacks released slots will stand down. If it postponed the election of this
	// replica, which is able to lead, lagging members with faster timers could do so for ever.
	due, cannotLead := c.electionAt, m.From < c.window.first && c.role != Leader
	if c.promised.Less(m.Ballot) {
		c.becomeFollower()
		c.promise(m.Ballot)
	}
	c.resetElectionTimer()
	if cannotLead {
		c.electionAt = due
	}
	if p := c.promisePage(m); !c.onItsWay(p) {
		c.sendAfterSync(from, p)
	}
}

// largePage is a page of a Promise that may take longer to send than the
// candidate's interval between Prepares.
type largePage struct {
	ballot Ballot
	from   Slot
	delay  time.Duration // interval between the last two sends
	until  time.Duration // earliest time of the next send
}

// onItsWay reports whether a large page was sent recently. Repeating it for
// each Prepare would only delay it. The interval between repetitions doubles,
// until the transport reports a loss.
func (c *Core) onItsWay(p Promise) bool {
	size := 0
	for _, e := range p.Entries {
		size += e.cost()
	}
	if size <= c.cfg.MessageBytes {
		return false
	}
	again := c.page.ballot == p.Ballot && c.page.from == p.From
	if again && c.now < c.page.until {
		return true
	}
	delay := 4 * c.cfg.Heartbeat
	if again {
		delay = min(2*c.page.delay, maxResendBackoff)
	}
	c.page = largePage{ballot: p.Ballot, from: p.From, delay: delay, until: c.now + delay}
	return false
}

// promise raises the promise. It takes effect at once, and the next sync makes
// it durable.
func (c *Core) promise(b Ballot) {
	if !c.promised.Less(b) {
		c.invariant("promise of %v after %v", b, c.promised)
	}
	c.promised = b
	c.stateDirty = true
	c.seen(b)
}

// promisePage returns the entries that this replica has accepted from slot
// m.From on. It reports only entries in memory. A candidate that needs older
// ones gives up, and a member with a higher commit index can win instead.
func (c *Core) promisePage(m Prepare) Promise {
	p := Promise{
		Ballot: m.Ballot, From: m.From,
		Commit: c.commit, LogStart: c.window.first,
	}
	if m.From >= c.window.first {
		p.Entries = c.window.slice(m.From, c.window.last(), pageMessages*c.cfg.MessageBytes)
		p.More = m.From+Slot(len(p.Entries)) <= c.window.last()
	}
	return p
}

// pageMessages is the size of a page of a Promise, as a multiple of
// MessageBytes: 1 MiB by default.
const pageMessages = 4

// follow accepts the sender of a message under ballot b as the leader. If the
// ballot is too low, it sends a Nack and returns false.
func (c *Core) follow(from ReplicaID, b Ballot) bool {
	c.seen(b)
	if b.Less(c.promised) {
		c.send(from, Nack{Ballot: b, Promised: c.promised})
		return false
	}
	if b.Replica != from || !b.Valid() {
		return false
	}
	if c.role != Follower {
		c.becomeFollower()
	}
	if c.term != b {
		if c.promised.Less(b) {
			c.promise(b)
		}
		c.enterTerm(b)
	}
	c.leader, c.hasLeader = from, true
	c.heardLeader()
	return true
}

// enterTerm makes this replica take the Accepts of ballot b. Entries that it
// accepted under b before a restart count as held.
func (c *Core) enterTerm(b Ballot) {
	c.setTerm(b)
	c.held = c.commit
	for e := c.window.get(c.held + 1); e != nil && e.Ballot == b; e = c.window.get(c.held + 1) {
		c.held++
	}
}

func (c *Core) heardLeader() {
	c.heardAt = c.now
	c.resetElectionTimer()
}

// onAccept handles phase 2 at an acceptor. It accepts slots only in order, so
// that one number describes the held entries.
func (c *Core) onAccept(from ReplicaID, m Accept) {
	if !c.follow(from, m.Ballot) {
		return
	}
	if m.First > c.held+1 {
		if c.votes() {
			c.send(from, HeartbeatAck{Ballot: m.Ballot, Round: m.Round, Held: c.held, Gap: true, Busy: c.busy()})
		} else {
			c.sendProgress(from, true)
		}
		return
	}
	for _, e := range m.Entries {
		if !c.votes() && e.Slot > m.Commit {
			break // a recovering replica takes only chosen entries
		}
		if e.Slot <= c.held {
			continue
		}
		e.Ballot = m.Ballot
		c.accept(e)
	}
	c.commitTo(min(m.Commit, c.held))
	if !c.votes() {
		c.learned(from)
		return
	}
	if m.Round != 0 {
		c.send(from, HeartbeatAck{Ballot: m.Ballot, Round: m.Round, Held: c.held, Busy: c.busy()})
	}
	c.heldForLease(&m)
	c.sendAccepted(from)
}

func sameValue(a, b Entry) bool { return a.Kind == b.Kind && bytes.Equal(a.Value, b.Value) }

// accept stores the value of slot held+1 under term.
func (c *Core) accept(e Entry) {
	if e.Slot != c.held+1 || e.Ballot != c.term || e.Ballot.Less(c.promised) {
		c.invariant("accept of slot %d under %v: held is %d, term %v, promised %v", e.Slot, e.Ballot, c.held, c.term, c.promised)
	}
	c.window.put(heldEntry{Entry: e, sync: c.issued + 1})
	c.fresh = append(c.fresh, e)
	c.held = e.Slot
	if err := c.takeRejoin(e); err != nil {
		c.invariant("slot %d: %v", e.Slot, err) // Step has checked it
	}
}

// onHeartbeat renews the leadership of the sender.
func (c *Core) onHeartbeat(from ReplicaID, m Heartbeat) {
	if !c.follow(from, m.Ballot) {
		return
	}
	c.commitTo(min(m.Commit, c.held))
	if !c.votes() {
		c.learned(from)
		return
	}
	if m.Round != 0 {
		c.send(from, HeartbeatAck{Ballot: m.Ballot, Round: m.Round, Held: c.held, Busy: c.busy()})
	}
	if c.now >= c.acceptedAt+c.cfg.Heartbeat {
		c.sendAccepted(from) // the last Accepted may have been lost
	}
}

// sendAccepted reports the held entries to the leader, once they are durable.
func (c *Core) sendAccepted(to ReplicaID) {
	c.acceptedAt = c.now
	c.sendAfterSync(to, Accepted{Ballot: c.term, Through: c.held})
}

// InstallSnapshot is [Core.InstallState] for a group whose members have never changed.
func (c *Core) InstallSnapshot(s Slot, b Ballot, v Vector) bool {
	return c.InstallState(s, b, HardState{Vector: v})
}

// InstallState records that a snapshot of all slots up to s, from a leader under
// ballot b, is durable and in use. h is its hard state. Accepted entries above s
// remain. If the state is already past slot s, it changes nothing and returns false.
func (c *Core) InstallState(s Slot, b Ballot, h HardState) bool {
	if s <= c.applied {
		return false
	}
	if c.role != Follower {
		c.becomeFollower() // the candidacy or leadership relied on another commit index
	}
	c.window.dropThrough(s)
	c.commit = max(c.commit, s)
	c.held = max(c.held, c.commit)
	c.applied = s
	c.logStart = s + 1
	if c.promised.Less(b) {
		c.promised = b
		c.seen(b)
	}
	c.restoreMembers(h.Members)
	c.permit = h.Permit
	for id, l := range h.Vector {
		if l.Epoch == 0 && c.incarnations[id].Nonce != 0 {
			continue // the first snapshot of a restored group is older than the nonces of its disks
		}
		if l.Epoch >= c.vector[id].Epoch {
			c.takeIncarnation(ReplicaID(id), l)
		}
		c.applyIncarnation(ReplicaID(id), l)
	}
	c.stateDirty = true
	c.check()
	return true
}

// Truncated records that the log on disk no longer holds slots up to s. A
// durable snapshot covers them.
func (c *Core) Truncated(s Slot) {
	if s > c.applied {
		c.invariant("log dropped up to %d, applied is %d", s, c.applied)
	}
	c.logStart = max(c.logStart, s+1)
}

// RestoreLogStart records during a restore that the log on disk has the chosen values from a slot up to the snapshot.
func (c *Core) RestoreLogStart(s Slot) { c.logStart = min(c.logStart, s) }
