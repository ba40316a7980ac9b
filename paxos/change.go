package paxos

import (
	"errors"
	"fmt"
)

// The members follow from the chosen prefix of the log, and a ballot decides under one set of
// voters only. An acceptor votes for whoever asks; only the replica that counts looks at the set.
// docs/dev/protocol.md, Changing members, has the rules and their reasons.

// Errors of [Core.ProposeChange]. The other ones are refusals of the Change itself.
var (
	ErrNotLeader = errors.New("this member does not lead")
	ErrPending   = errors.New("under way") // a later attempt may succeed
)

// Members returns the membership at the commit index. Until the first Change it has no addresses.
func (c *Core) Members() *Membership { return c.members }

// Current returns the members that vote, have answered lately, and hold what this leader held a
// moment ago. It is empty on other replicas.
func (c *Core) Current() Members {
	if c.role != Leader {
		return 0
	}
	return c.members.All().Where(func(id ReplicaID) bool {
		p := &c.lead.peers[id]
		return id == c.cfg.ID || !p.busy && !c.lead.reloading.Has(id) && c.answers(p) && c.keepsUp(p)
	})
}

// answers reports whether the present machine of a place has voted lately, at its present address.
func (c *Core) answers(p *progress) bool {
	return c.now-p.votedAt < c.cfg.ElectionTimeout && (p.replaced == 0 || p.replaced != p.incarnation.Nonce) &&
		(p.movedAfter == 0 || p.ackRound > p.movedAfter)
}

// keepsUp reports whether a member has accepted what this leader held a moment ago.
func (c *Core) keepsUp(p *progress) bool { return !p.learner && p.match >= max(c.lead.recent[0], 1) }

// noteRecent keeps the end of the log as it was half an election timeout ago, or a little earlier.
func (c *Core) noteRecent() {
	if l := &c.lead; c.now >= l.recentAt+c.cfg.ElectionTimeout/2 {
		l.recent, l.recentAt = [2]Slot{l.recent[1], c.held}, c.now
	}
}

// MayChange returns nil if this replica leads, and its membership is the newest one.
func (c *Core) MayChange() error {
	switch {
	case c.role != Leader:
		return ErrNotLeader
	case c.commit < max(c.lead.adopted, c.lead.change):
		return fmt.Errorf("%w: the group decides on earlier entries", ErrPending)
	case c.lead.transfer.asked || !c.members.Voters.Has(c.cfg.ID):
		return fmt.Errorf("%w: the leader hands over", ErrPending)
	}
	return nil
}

// ProposeChange proposes a draft from [Membership.Next], and fills in its Leaving and At. New voters
// must be [Core.Current], and so must a majority of all voters. The group would stop otherwise.
func (c *Core) ProposeChange(next Membership) error {
	if err := c.MayChange(); err != nil {
		return err
	}
	ch := Change{Before: c.members.Voters, Membership: next}
	ch.Leaving = ch.Before &^ ch.Voters
	ch.Joining = ch.Joining &^ ch.Voters
	ch.At = c.members.At
	if ch.barrier() {
		ch.At = c.held + 1
	}
	if err := ch.valid(); err != nil {
		return err
	}
	current := c.Current()
	switch late := ch.Voters &^ ch.Before &^ current; {
	case ch.Number != c.members.Number+1:
		return fmt.Errorf("membership %d cannot follow membership %d", ch.Number, c.members.Number)
	case late != 0:
		return fmt.Errorf("the members {%v} have not caught up", late)
	case ch.barrier() && !ch.Voters.Majority(current):
		return fmt.Errorf("of the members {%v} only {%v} are current, which is no majority", ch.Voters, ch.Voters&current)
	}
	c.recallMoved(&ch.Membership)
	c.acceptChange(&ch)
	c.check()
	return nil
}

// acceptChange makes a leader assign the next slot to a Change.
func (c *Core) acceptChange(ch *Change) {
	c.accept(Entry{Slot: c.held + 1, Ballot: c.term, Kind: KindChange, Value: encodeChange(ch)})
	c.lead.change = c.held
	if ch.barrier() {
		c.lead.barrier = c.held
	}
}

// changeIn returns the Change in an entry, or nil for an entry of another kind.
func (c *Core) changeIn(e *Entry) *Change {
	if e.Kind != KindChange {
		return nil
	}
	ch, err := DecodeChange(e.Value)
	if err != nil {
		c.invariant("slot %d: %v", e.Slot, err) // the decoders of messages and records have checked it
	}
	return &ch
}

// throughBarrier cuts the values that a new leader has adopted after the first barrier, and returns
// its slot, or 0. The voters that elected the leader have no say about the later slots.
func (c *Core) throughBarrier(values []Entry) ([]Entry, Slot) {
	for i := range values {
		if ch := c.changeIn(&values[i]); ch != nil && ch.barrier() {
			return values[:i+1], values[i].Slot
		}
	}
	return values, 0
}

// raiseCommit raises the commit index, and puts the Changes that it passes into force. It reports
// whether one of them is a barrier.
func (c *Core) raiseCommit(s Slot) (barrier bool) {
	for c.commit < s {
		c.commit++
		e := &c.window.get(c.commit).Entry
		if ch := c.changeIn(e); ch != nil {
			barrier = barrier || ch.barrier()
			c.setMembers(ch.ApplyTo(c.members))
		} else if e.Kind == KindRejoin {
			c.noteSuccessorOfReplaced(e)
		}
	}
	return barrier
}

// setMembers puts a membership into force. A leader forgets the progress of machines that are gone.
// A new address counts when a later round has made the way there and back.
func (c *Core) setMembers(m *Membership) {
	moved := func(id ReplicaID) bool {
		return m.Places[id].Moved && m.Places[id].Address != c.members.Places[id].Address
	}
	for id := range ReplicaID(MaxReplicas) {
		switch {
		case c.role != Leader:
		case m.Places[id].Since != c.members.Places[id].Since:
			c.lead.peers[id] = progress{next: c.commit + 1, progressAt: c.now, replaced: c.vector[id].Nonce}
		case moved(id) || moved(c.cfg.ID):
			c.lead.peers[id].movedAfter = c.lead.round
		}
	}
	c.members = m
}

// noteSuccessorOfReplaced ends a leader's doubt about a place when a Rejoin for it is chosen. If the
// leader has adopted that Rejoin, its vector had the new machine already at the Change.
func (c *Core) noteSuccessorOfReplaced(e *Entry) {
	if j, err := DecodeRejoin(e.Value); err == nil {
		c.lead.peers[j.Replica].replaced = 0
	}
}

// commitTo raises the commit index. A leader whose index passes a barrier must count under the new
// voters, and these have not promised its ballot. So it campaigns again.
func (c *Core) commitTo(s Slot) {
	before := c.members
	barrier := c.raiseCommit(s)
	// An index that passes a Change must be durable before the next Accepted. A member may be switched
	// off or moved after that vote, and a replica that forgot the Change would ask for it for ever.
	c.stateDirty = c.stateDirty || c.members != before
	switch {
	case !barrier || c.role != Leader:
	case c.mayCampaign():
		c.campaign()
	default:
		c.becomeFollower()
	}
}

// mayCampaign reports whether this replica may ask for votes. A removed member may until something
// above its removal is chosen, because it may be the only one that knows the removal as chosen.
func (c *Core) mayCampaign() bool {
	if c.durable < c.resync {
		return false // its new ballot would depose the leader, and could not become durable
	}
	m := c.members
	return c.votes() && (m.Voters.Has(c.cfg.ID) || m.Leaving.Has(c.cfg.ID) && c.commit == m.At)
}

// alone reports whether this replica is a quorum by itself.
func (c *Core) alone() bool { return c.members.Voters == Only(c.cfg.ID) }

// restoreMembers takes the membership of a snapshot, which is nil before the first Change. The commit
// index may be above the snapshot.
func (c *Core) restoreMembers(m *Membership) {
	if m == nil {
		return
	}
	c.appliedMembers = m
	if m.Number > c.members.Number {
		c.members = m
	}
}
