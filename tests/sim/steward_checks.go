package sim

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

// This file checks the answers to the steward:
//
//   - An order that is done has its effect in a chosen membership. A removal is settled, because
//     a second Change has freed the place.
//   - A refusal has a reason in the membership, or names members that the group cannot count on.
//   - Without faults, a possible order is done and never refused.
//   - An order that would stop the group is refused, and the refusal names the stopped members.

// checkDone checks an order that a leader reports as done. The checker has compared its membership
// with the chosen one.
func (w *group) checkDone(leader *node, o *order) {
	m := leader.rep.Members()
	p := m.Places[o.ID]
	holder, found := m.Find(o.Address)
	var done bool
	switch o.Kind {
	case replica.AddMember:
		done = found
		w.mark("changes: member added")
	case replica.RemoveMember:
		done = !found && (o.Address != "" || !m.All().Has(o.ID))
		w.mark("changes: member removed")
	case replica.ReplaceMember:
		done = found && (holder == o.ID || !m.All().Has(o.ID))
		w.mark("changes: member replaced")
	case replica.MoveMember:
		done = p.Address == o.Address
		w.mark("changes: member moved")
	case replica.SetPriority:
		done = p.Priority == o.Priority
		w.mark("changes: priority set")
	case replica.SetDrained:
		done = p.Drained == o.Drained
		w.mark("changes: member drained")
	default:
		done = leader.id == o.ID
		w.mark("changes: leader moved")
	}
	if !done {
		w.fail("member %v reports %v as done, with %+v", leader, o, *m)
	}
}

// checkRefusal checks the reason of a refusal. During the faults any member may be down or behind.
func (w *group) checkRefusal(leader *node, o *order) {
	m := leader.rep.Members()
	others := m.Voters.Without(o.ID)
	preferred := func(id paxos.ReplicaID) bool { return preference(m.Places[id]) > preference(m.Places[o.ID]) }
	for reason, holds := range map[string]bool{
		"feature level":            leader.rep.Level() < release.Second,
		"no more are possible":     m.All().Size() == paxos.MaxReplicas,
		"the group has no member":  !m.All().Has(o.ID),
		"the only one that counts": others == 0,
		"so it would stop without": m.Voters.Size() <= 2,
		"is joining":               m.Joining != 0 && others == 0,
		"does not count":           !m.Voters.Has(o.ID),
		"is drained":               m.Places[o.ID].Drained,
		"has a higher priority":    others.Where(preferred) != 0,
		"behind":                   m.Voters.Size() > 1,
		"cannot write the archive": w.slipsOptions(),
		"none can lead":            o.ID == leader.id,
	} {
		if holds && strings.Contains(o.err.Error(), reason) {
			return
		}
	}
	w.fail("member %v refuses %v: %v; it knows %+v", leader, o, o.err, *m)
}

// proveOrders gives orders to a group that has recovered. It changes the voters if the faults have
// prevented that.
func (w *group) proveOrders() {
	s := w.steward
	if s == nil || w.membership().At != 0 && !s.dice.chance(0.15) {
		return
	}
	supports := func(n *node) bool { return n.build == newBuild }
	if w.places(supports) != w.membership().Voters {
		return
	}
	w.awaitWhole("the feature level rises", func() bool { return w.leader().rep.Level() >= release.Second })
	for _, n := range w.members(func(n *node) bool { return w.membership().Places[n.id].Drained }) {
		w.mustDo(n, replica.MemberChange{Kind: replica.SetDrained, ID: n.id})
	}
	if len(w.nodes) >= 3 && s.dice.chance(0.3) {
		w.proveRefusal()
	}
	n := w.anyMember()
	switch grows := len(w.nodes) == 1 || len(w.nodes) < paxos.MaxReplicas && s.dice.chance(0.4); {
	case grows:
		w.mustDo(n, replica.MemberChange{Kind: replica.AddMember, Address: s.newAddress()})
	default:
		w.mustDo(n, replica.MemberChange{Kind: replica.RemoveMember, ID: n.id, Address: n.listens})
	}
	w.dismissFormer()
}

// awaitWhole requires that all groups agree soon, and that done is true then.
func (w *group) awaitWhole(what string, done func() bool) {
	limit := maxSettle + w.placementDelay()
	if !w.runUntil(limit, func() bool { return w.whole() && done() }) {
		w.fail("%v without faults, and not yet: %s: %s", limit, what, w.world.state())
	}
}

// give gives an order without faults, and returns its last answer.
func (w *group) give(n *node, c replica.MemberChange) error {
	w.sleep(3*w.plan.replica.Heartbeat + w.soon()) // the leader hears that all members have caught up
	o := w.steward.newOrder(n, c)
	w.steward.begin(o)
	if !w.runUntil(maxSettle, w.steward.idle) {
		w.fail("%v without faults, the answer to %v is: %v: %s", maxSettle, o, o.err, w.state())
	}
	return o.err
}

// mustDo gives an order that must succeed, and waits until the group has completed it.
func (w *group) mustDo(n *node, c replica.MemberChange) {
	if err := w.give(n, c); err != nil {
		w.fail("without faults, %+v is refused: %v: %s", c, err, w.state())
	}
	w.awaitWhole("the change is complete", func() bool { return true })
	w.mark("changes: order done without faults")
}

// proveRefusal stops as many followers as the group tolerates. The replacement of a further member
// must then be refused.
func (w *group) proveRefusal() {
	leader := w.leader()
	followers := w.members(func(n *node) bool { return n != leader })
	w.steward.dice.Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
	needed, stopped := followers[0], followers[1:1+(len(w.nodes)-1)/2]
	for _, n := range stopped {
		n.crash()
		n.dead = true
	}
	w.sleep(2 * leader.opts.ElectionTimeout)
	err := w.give(needed, replica.MemberChange{Kind: replica.ReplaceMember, ID: needed.id, Address: w.steward.newAddress()})
	if err == nil {
		w.fail("member %v is replaced while the members %v are down", needed, stopped)
	}
	var names []string
	for _, n := range w.members(func(n *node) bool { return slices.Contains(stopped, n) }) {
		names = append(names, fmt.Sprint(n.id))
	}
	w.checkNamed(leader, err.Error(), names, "is down", "are down")
	w.mark("changes: order refused for stopped members")
	for _, n := range stopped {
		n.dead = false
		w.revive(n)
	}
	w.awaitWhole("the stopped members are back", func() bool { return true })
}
