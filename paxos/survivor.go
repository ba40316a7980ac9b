package paxos

import (
	"errors"
	"fmt"
)

// A group of two has no majority without either member, so a lost disk would stop it for ever,
// although the other member has every chosen slot. But that survivor is part of every quorum, and a
// quorum of it alone overlaps them all. So it may decide one Change by itself, which makes it the only
// voter. The other member then returns like a new one.
//
// Both members must never do this at once. So the survivor needs a fresh report of the loss: an
// answer to its Prepare from a disk that was never admitted. Or an operator vouches that the other
// machine stays off. docs/dev/protocol.md, Losing a disk, has the argument.

// survival is the part of an election in which a survivor decides alone.
type survival struct {
	change *Change // nil in an ordinary election
	gone   bool    // the other voter has reported a lost disk, or an operator has given it up
}

// Partner returns the other voter, if this replica is one of exactly two.
func (m *Membership) Partner(of ReplicaID) (ReplicaID, bool) {
	if m.Voters.Size() == 2 && m.Voters.Has(of) {
		for id := range m.Voters.Without(of).All() {
			return id, true
		}
	}
	return 0, false
}

// Survive begins an election in which one of two voters makes itself the only one. next is a draft from
// [Membership.Next]. If the draft keeps the place of the other voter, that one joins again, and the
// election succeeds only if it reports a lost disk. If the draft frees the place, nobody is asked.
func (c *Core) Survive(next Membership) error {
	other, ok := c.members.Partner(c.cfg.ID)
	switch {
	case !ok || !c.votes():
		return errors.New("only a member with its data in a group of two can go on alone")
	case c.role == Leader || c.role == Candidate || c.withholds() || c.applied < c.commit || next.Number != c.members.Number+1:
		return fmt.Errorf("%w: the member finishes earlier work", ErrPending)
	}
	pair := c.members.Voters
	if c.holdsChange(func(ch *Change) bool { return !ch.Voters.Has(c.cfg.ID) || ch.Voters&^pair != 0 }) {
		return errors.New("the members were changing, so the others may have accepted writes without this one")
	}
	ch := &Change{Before: pair, Membership: next}
	ch.Voters, ch.Leaving = Only(c.cfg.ID), 0
	givenUp := next.Places[other].Since == next.Number
	if !givenUp {
		ch.Joining = ch.Joining.With(other)
	}
	if err := ch.valid(); err != nil {
		return err
	}
	c.campaign()
	c.election.survival = survival{change: ch, gone: givenUp}
	c.check()
	return nil
}

// holdsChange reports whether a Change above the commit index has a property.
func (c *Core) holdsChange(has func(*Change) bool) bool {
	for s := c.commit + 1; s <= c.window.last(); s++ {
		if ch := c.changeIn(&c.window.get(s).Entry); ch != nil && has(ch) {
			return true
		}
	}
	return false
}

// onAbstention handles the answer of a recovering replica to a Prepare. No message had this ballot
// before the election, so the answer is no leftover of an earlier loss.
func (c *Core) onAbstention(env Envelope, m Progress) {
	s := &c.election.survival
	if s.change == nil || m.Ballot != c.election.ballot || !c.members.Voters.Has(env.From) ||
		env.Incarnation.Nonce == c.incarnations[env.From].Nonce {
		return
	}
	s.gone = true
	c.countPromises()
}

// leadAlone ends the election of a survivor. The term ends with the first barrier, which may be that
// of an earlier attempt.
func (c *Core) leadAlone() {
	ch := *c.election.survival.change
	c.becomeLeader()
	if c.role != Leader {
		return
	}
	c.lead.survives = true
	if c.lead.barrier == 0 {
		ch.At = c.held + 1
		c.acceptChange(&ch)
	}
}

// SoleVoter reports whether no slot above the commit index can be chosen without this replica, and
// no membership after the present one exists.
func (c *Core) SoleVoter() bool {
	return c.alone() && c.votes() && !c.holdsChange(func(*Change) bool { return true })
}

// Survives reports whether this replica leads without a majority; see [Core.Survive].
func (c *Core) Survives() bool { return c.lead.survives }
