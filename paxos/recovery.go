package paxos

import (
	"fmt"

	"diskv/internal/wire"
)

// Rejoin is the value of a KindRejoin entry. It records that replica Replica
// continues with a new disk, identified by Incarnation.
type Rejoin struct {
	Replica     ReplicaID
	Incarnation Incarnation
}

// encodeRejoin returns replica u8 | epoch u64 | nonce u64.
func encodeRejoin(r Rejoin) []byte { return appendIncarnation([]byte{byte(r.Replica)}, r.Incarnation) }

// DecodeRejoin decodes the value of a KindRejoin entry.
func DecodeRejoin(value []byte) (Rejoin, error) {
	r := wire.NewReader(value)
	j := Rejoin{Replica: readReplica(r), Incarnation: readIncarnation(r)}
	if r.Err() == nil && (j.Incarnation.Nonce == 0 || j.Incarnation.Epoch == 0) {
		r.Fail(fmt.Errorf("%w: rejoin with incarnation %v", wire.ErrBadValue, j.Incarnation))
	}
	if err := r.Close(); err != nil {
		return Rejoin{}, fmt.Errorf("rejoin: %w", err)
	}
	return j, nil
}

// votes reports whether this replica may vote. After the loss of its disk, a
// replica may have cast any vote before, so it must not vote. A majority of the
// group without it must choose to readmit it first.
func (c *Core) votes() bool { return !c.recovering && c.lost == "" }

// takeRejoin adopts the incarnation in an accepted Rejoin, in the same sync as the
// entry. Waiting until the entry is applied would be too late. A quorum that
// holds the entry must not count votes of the previous incarnation.
func (c *Core) takeRejoin(e Entry) error {
	if e.Kind != KindRejoin {
		return nil
	}
	j, err := DecodeRejoin(e.Value)
	if err != nil {
		return err
	}
	c.takeIncarnation(j.Replica, j.Incarnation)
	return nil
}

// takeIncarnation adopts an incarnation into the vector, unless the vector has a later one. At
// equal epochs, the later accept determines the nonce.
func (c *Core) takeIncarnation(id ReplicaID, l Incarnation) {
	if l.Epoch < c.vector[id].Epoch || l == c.vector[id] || l.Nonce == 0 {
		return
	}
	c.vector[id] = l
	c.stateDirty = true
	if l.Epoch == 0 {
		c.applyIncarnation(id, l) // the initial incarnation, from the genesis
	}
	if id == c.cfg.ID && l.Nonce == c.incarnation.Nonce && !c.recovering {
		c.incarnation.Epoch = max(c.incarnation.Epoch, l.Epoch)
	}
	c.discardDead()
}

// noteOwnIncarnation adopts a higher epoch of this replica's own incarnation from another
// member's vector. It exists if the leader has executed a request to rejoin
// twice.
func (c *Core) noteOwnIncarnation(v Vector) {
	own := v[c.cfg.ID]
	if !c.recovering && own.Nonce == c.incarnation.Nonce && own.Epoch > c.incarnation.Epoch {
		c.incarnation.Epoch = own.Epoch
		c.takeIncarnation(c.cfg.ID, own)
	}
}

// applyRejoin records the incarnation in a chosen entry.
func (c *Core) applyRejoin(e Entry) {
	j, err := DecodeRejoin(e.Value)
	if err != nil {
		c.invariant("slot %d: %v", e.Slot, err) // it was valid when it was accepted
	}
	c.applyIncarnation(j.Replica, j.Incarnation)
}

func (c *Core) applyIncarnation(id ReplicaID, l Incarnation) {
	if l.Epoch < c.incarnations[id].Epoch || l.Nonce == 0 {
		return
	}
	c.incarnations[id] = l
	if id == c.cfg.ID {
		c.noteSuccessor(l)
	}
}

// noteSuccessor handles a chosen incarnation of this replica. A later incarnation than its
// own means that this process runs on an old copy of its disk, so it stops
// voting.
func (c *Core) noteSuccessor(l Incarnation) {
	if l.Epoch > c.incarnation.Epoch && l.Nonce != c.incarnation.Nonce {
		c.LoseDisk(fmt.Sprintf("the group has readmitted this member with another disk: %v, and this one is %v; it is an old copy", l, c.incarnation))
	}
}

// LoseDisk declares that this replica's disk is not the one that it last voted
// with. The replica stops voting, and Ready.Lost returns the reason.
func (c *Core) LoseDisk(why string) {
	if c.lost != "" || c.recovering {
		return
	}
	c.lost, c.out.Lost = why, why
	if c.role != Follower {
		c.becomeFollower()
	}
}

// deadAt reports whether a later incarnation than l of replica id is known to
// this leader, or to a member whose votes it holds.
func (c *Core) deadAt(id ReplicaID, l Incarnation) bool {
	if c.vector.over(id, l) {
		return true
	}
	for i := range c.lead.peers {
		if c.lead.peers[i].vector.over(id, l) {
			return true
		}
	}
	return false
}

// countable reports whether the vote in a message to the leader counts, and
// records its sender's incarnation. Votes of a new incarnation replace those of the
// previous one.
func (c *Core) countable(env Envelope) bool {
	if !c.members.All().Has(env.From) {
		return false
	}
	p := &c.lead.peers[env.From]
	if p.incarnation.Nonce != env.Incarnation.Nonce && env.Incarnation.Epoch < p.incarnation.Epoch || c.deadAt(env.From, env.Incarnation) {
		c.sendNotice(env.From) // the member does not know that its disk is an old copy
		return false
	}
	if p.incarnation.Nonce != env.Incarnation.Nonce {
		p.forget()
	}
	p.incarnation = env.Incarnation
	for id, l := range env.Vector {
		if l.Epoch >= p.vector[id].Epoch {
			p.vector[id] = l
		}
	}
	c.discardDead()
	if c.role != Leader || c.deadAt(env.From, env.Incarnation) {
		return false
	}
	if p.learner {
		p.learner = false
		c.Restarted(env.From)
	}
	p.heardAt, p.votedAt = c.now, c.now
	return true
}

// forget drops the votes of a previous incarnation.
func (p *progress) forget() {
	p.match = 0
	p.ackRound = 0
	p.leaseRound = 0
	p.held = 0
}

// discardDead drops the votes of previous incarnations. If the leader's own
// disk has a successor, it stops leading.
func (c *Core) discardDead() {
	if c.role != Leader {
		return
	}
	if c.deadAt(c.cfg.ID, c.incarnation) {
		c.becomeFollower()
		return
	}
	for id := range c.members.All().All() {
		if p := &c.lead.peers[id]; (p.match > 0 || p.ackRound > 0 || p.leaseRound > 0) && c.deadAt(id, p.incarnation) {
			p.forget()
		}
	}
}

// sendProgress tells the leader which entries this recovering replica holds. It
// is not a vote and waits for no sync.
func (c *Core) sendProgress(to ReplicaID, gap bool) {
	c.send(to, Progress{Ballot: c.term, Held: c.held, Gap: gap, Busy: c.busy()})
}

// learned finishes the handling of a leader's message at a recovering replica.
func (c *Core) learned(leader ReplicaID) {
	if c.lost != "" {
		return
	}
	c.sendProgress(leader, false)
	if c.readmitted.Nonce != 0 || c.incarnations[c.cfg.ID].Nonce != c.incarnation.Nonce {
		return
	}
	// Everything up to the chosen Rejoin of this incarnation is applied, so it is
	// durable here. Each earlier vote of this replica was for a slot up to the
	// Rejoin, or for a ballot up to this leader's. Those slots are chosen, and
	// follow has promised this ballot.
	l := c.incarnations[c.cfg.ID]
	c.vector[c.cfg.ID] = l
	c.readmitted, c.stateDirty = l, true
	c.out.Readmitted = &l
}

// Readmit lets this replica vote again. First the hard state of the Ready with
// Readmitted must be durable, and then IDENTITY must contain the incarnation. Later
// messages carry the new epoch, which distinguishes votes from earlier
// messages.
func (c *Core) Readmit() {
	c.incarnation = c.readmitted
	c.recovering, c.readmitted = false, Incarnation{}
	c.resetElectionTimer()
	c.beginVoting()
}

// Recovering reports whether this replica lost its disk and is not readmitted
// yet.
func (c *Core) Recovering() bool { return c.recovering }

// Incarnations returns the newest chosen incarnation of every member.
func (c *Core) Incarnations() Vector { return c.incarnations }

// onProgress keeps a recovering member up to date. It also sends the notice
// that the member needs for its request to rejoin.
func (c *Core) onProgress(env Envelope, m Progress) {
	if c.role == Candidate {
		c.onAbstention(env, m)
		return
	}
	if c.role != Leader || m.Ballot != c.term || !c.members.All().Has(env.From) {
		return
	}
	p := &c.lead.peers[env.From]
	if p.incarnation.Nonce == env.Incarnation.Nonce && env.Incarnation.Epoch < p.incarnation.Epoch {
		return // a late message from before its readmission
	}
	if !p.learner || p.incarnation.Nonce != env.Incarnation.Nonce {
		p.forget()
		p.learner = true
		p.incarnation = env.Incarnation
		p.backoff = 0
		p.paid = 0
		p.rewind(min(m.Held, c.held) + 1)
	}
	p.heardAt, p.busy = c.now, m.Busy
	for len(p.inflight) > 0 && p.inflight[0].through <= m.Held {
		p.inflightBytes -= p.inflight[0].bytes
		p.inflight = p.inflight[1:]
	}
	c.resend(p, m.Held, m.Gap)
	if c.incarnations[env.From].Nonce != env.Incarnation.Nonce {
		c.sendNotice(env.From)
	}
}

func (c *Core) sendNotice(to ReplicaID) {
	c.send(to, RejoinNotice{Ballot: c.term, Epoch: c.vector[to].Epoch, Chosen: c.incarnations[to]})
}

// onRejoinNotice asks the leader for readmission, or detects that this replica
// runs on an old copy of its disk.
func (c *Core) onRejoinNotice(from ReplicaID, m RejoinNotice) {
	c.noteSuccessor(m.Chosen)
	if c.recovering && c.hasLeader && c.leader == from && m.Ballot == c.term {
		c.send(from, RejoinRequest{Ballot: m.Ballot, Prev: m.Epoch})
	}
}

// onRejoinRequest proposes to readmit a replica. A majority of all voters
// must choose the entry, and the requesting replica has no vote in it.
func (c *Core) onRejoinRequest(env Envelope, m RejoinRequest) {
	if !c.takesProposals() || m.Ballot != c.term || c.commit < c.lead.adopted || !c.members.All().Has(env.From) {
		return
	}
	if _, ofTwo := c.members.Partner(env.From); ofTwo {
		// Only a survivor could choose the entry. If its term then ended before its Change, the disk would
		// count as admitted, and neither member could go on.
		return
	}
	next := Rejoin{Replica: env.From, Incarnation: Incarnation{Epoch: m.Prev + 1, Nonce: env.Incarnation.Nonce}}
	known := c.vector[env.From]
	switch {
	case known.Nonce == env.Incarnation.Nonce:
		next.Incarnation = known
		if c.holdsRejoin(next) {
			return
		}
	case known.Epoch != m.Prev:
		return // a late duplicate
	}
	c.accept(Entry{Slot: c.held + 1, Ballot: c.term, Kind: KindRejoin, Value: encodeRejoin(next)})
	c.lead.urgent = c.held
}

// holdsRejoin reports whether a Rejoin is applied, or in the log above the
// applied slots.
func (c *Core) holdsRejoin(j Rejoin) bool {
	if c.incarnations[j.Replica] == j.Incarnation {
		return true
	}
	for s := c.applied + 1; s <= c.held; s++ {
		if e := c.window.get(s); e.Kind == KindRejoin {
			if have, err := DecodeRejoin(e.Value); err == nil && have == j {
				return true
			}
		}
	}
	return false
}

// AcceptAll treats every accepted entry as chosen during a restore. It is only
// for a new group that starts with the data of one survivor.
func (c *Core) AcceptAll() {
	c.raiseCommit(c.window.last())
	c.held = c.commit
}
