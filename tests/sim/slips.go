package sim

import (
	"slices"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

// This file has the slips of the steward, and the loss of one of two members. Only the product
// keeps them from stopping the group.

// drawSlip sometimes begins a mistaken order, and reports whether it has.
func (s *steward) drawSlip(n *node) bool {
	mistaken := slices.ContainsFunc(s.w.nodes, func(n *node) bool { return n.misaddressed })
	switch {
	case len(s.openOrders()) > 0:
		return false
	case s.dice.chance(0.08), mistaken && s.dice.chance(0.6):
		return s.misaddress(n)
	case s.dice.chance(0.15):
		return s.repeat()
	}
	return false
}

// misaddress moves a member to an address at which nobody will answer. With all disks intact, only the
// leader judges whether the group can spare it.
func (s *steward) misaddress(n *node) bool {
	w := s.w
	whole := func(n *node) bool { return n.intact() && (n.misaddressed || n.reachable()) }
	if w.places(whole) != w.membership().All() || len(w.nodes) == 1 {
		return false
	}
	w.mark("changes: wrong address")
	o := s.newOrder(n, replica.MemberChange{Kind: replica.MoveMember, ID: n.id, Address: s.newAddress()})
	o.stays = true
	if !n.misaddressed {
		n.misaddressed = true
		s.correctLater(n)
	}
	s.begin(o)
	return true
}

// correctLater gives a member its right address back, until no mistaken order for it is left.
func (s *steward) correctLater(n *node) {
	w := s.w
	w.after(min(s.dice.around(4*w.plan.replica.ElectionTimeout), maxSettle/4), func() {
		concerned := slices.ContainsFunc(s.openOrders(), func(o *order) bool {
			return o.of == n || o.Kind == replica.MoveMember && o.ID == n.id
		})
		if !slices.Contains(w.nodes, n) {
			// A correction for the former machine is a wrong address for its successor.
			n.misaddressed = false
			if next := w.holder(n.id); next != nil && !next.misaddressed && (concerned || next.astray()) {
				next.misaddressed = true
				s.correctLater(next)
			}
			return
		}
		if !n.astray() && !concerned {
			n.misaddressed = false
			return
		}
		if n.astray() && s.idle() {
			w.mark("changes: wrong address corrected")
			o := s.newOrder(n, replica.MemberChange{Kind: replica.MoveMember, ID: n.id, Address: n.listens})
			o.stays, o.Answers = true, n.runs() // as the server finds out with its probe
			s.begin(o)
		}
		s.correctLater(n)
	})
}

// repeat gives the last successful order again. It repeats a removal by the id alone, as an operator does.
func (s *steward) repeat() bool {
	w, last := s.w, s.done
	if last == nil || last.asked != w.membership().Number && last.Kind != replica.RemoveMember {
		return false
	}
	o := s.newOrder(last.of, last.MemberChange)
	o.stays, o.Answers = true, false
	if o.Kind == replica.RemoveMember {
		o.Address = ""
	}
	if o.Kind == replica.RemoveMember && w.membership().All().Has(o.ID) || !w.mayOrder(o) {
		return false // checkNewPlace has allowed it
	}
	w.mark("changes: order repeated")
	s.begin(o)
	return true
}

// checkNewPlace checks that a new member gets the id of a removed one as late as possible. A repeated
// removal would hit it.
func (w *group) checkNewPlace(old *paxos.Membership, id paxos.ReplicaID) {
	for other := range (paxos.FirstMembers(paxos.MaxReplicas) &^ old.All()).All() {
		if !old.All().Has(id) && old.Places[other].Since < old.Places[id].Since {
			w.fail("a new member gets the id %d, though %d has been free for longer", id, other)
		}
	}
}

// survivorOf returns the other one of two voters, if that can go on alone when a member loses its disk.
func (w *group) survivorOf(n *node) *node {
	m := w.membership()
	partner, ofTwo := m.Partner(n.id)
	grows := slices.ContainsFunc(w.steward.openOrders(), func(o *order) bool {
		return o.Address != "" && (o.Kind != replica.RemoveMember || o.of != n)
	})
	if !ofTwo || m.All() != m.Voters || grows || !slices.Contains(w.nodes, n) || w.level < release.Second {
		return nil
	}
	other := w.holder(partner)
	if !other.intact() || !other.reachable() || !n.reachable() || other.facts.kept < max(m.At, w.levelAt) {
		return nil
	}
	if other == w.values.victim && !other.hasSoundValues() { // the member has the only copy of some value
		return nil
	}
	return other
}

// giveUp asks the survivor of two to go on without the dead member of an order.
func (s *steward) giveUp(o *order) {
	n := o.survivor
	n.put(func(r *replica.Replica) {
		if s.order != o {
			return
		}
		before := r.Status().Ballot
		o.asked, o.err = s.w.membership().Number, r.GiveUp(o.MemberChange)
		if b := r.Status().Ballot; b != before {
			s.w.mark("changes: dead member given up")
			s.w.check.alone[b] = true
		}
		s.answered(n, o)
	})
}

// abstains notes the ballots under which one of two voters may decide alone: a member without its disk
// has answered their Prepare.
func (c *checker) abstains(p packet, m paxos.Progress) {
	st := p.to.rep.Status()
	if _, ofTwo := st.Membership.Partner(p.to.id); ofTwo && !p.member && st.Role == "candidate" && st.Ballot == m.Ballot {
		c.w.mark("one of two goes on alone")
		c.alone[m.Ballot] = true
	}
}
