package sim

import (
	"slices"
	"strconv"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// A host is a machine that has or had a place in the group. One that has lost its place is a former
// member. It may keep running with its disk, and clients may still use it, until it learns the
// news or the operator switches it off.

// peerAddress returns one of the addresses at which members listen for each other.
func peerAddress(number int) string { return "m" + strconv.Itoa(number) }

// peers returns --peers of a machine, which never changes. A machine that has joined has none.
func (n *node) peers() (addresses []string) {
	if n.founder() {
		for id := range n.w.plan.size {
			addresses = append(addresses, peerAddress(id))
		}
	}
	return addresses
}

func (n *node) founder() bool { return n.host < n.w.plan.size }

// hostAt returns the machine at an address, or nil.
func (w *group) hostAt(address string) *node {
	for _, n := range w.hosts {
		if n.listens == address && !n.retired {
			return n
		}
	}
	return nil
}

// holder returns the member in a place, or nil.
func (w *group) holder(id paxos.ReplicaID) *node {
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

// places returns the places of the members that satisfy ok.
func (w *group) places(ok func(*node) bool) (ids paxos.Members) {
	for _, n := range w.nodes {
		if ok(n) {
			ids = ids.With(n.id)
		}
	}
	return ids
}

// seat gives the places of a chosen membership to machines. New ones start a little later.
func (w *group) seat(old, m *paxos.Membership) {
	var nodes []*node
	for id := range m.All().All() {
		n := w.holder(id)
		if p := m.Places[id]; n == nil || p.Since != old.Places[id].Since {
			w.checkNewPlace(old, id)
			n = w.newcomer(id, p.Address)
		} else if p.Address != old.Places[id].Address {
			n.movedIn = w.check.through
		}
		nodes = append(nodes, n)
	}
	w.former = append(w.former, w.members(func(n *node) bool { return !slices.Contains(nodes, n) })...)
	w.nodes = nodes
	w.printf("chosen: %+v", *m)
	w.markMembers(old, m)
	w.steward.strike()
}

// markMembers counts the kinds of memberships.
func (w *group) markMembers(old, m *paxos.Membership) {
	if m.Voters == old.Voters {
		return
	}
	switch size := m.Voters.Size(); {
	case size == 1:
		w.mark("changes: down to one voter")
	case size == paxos.MaxReplicas:
		w.mark("changes: seven voters")
	case size > old.Voters.Size()+1:
		w.mark("changes: several voters added at once")
	}
	if m.Voters&w.places((*node).founder) == 0 {
		w.mark("changes: no founder is left")
	}
	if m.Voters&^w.places((*node).intact) != 0 {
		w.mark("changes: voters changed while a disk is lost")
	}
	if w.choose((*node).inLongCommand) != nil {
		w.mark("changes: voters changed within a long command")
	}
}

// newcomer returns an empty machine, as diskvd --join starts it.
func (w *group) newcomer(id paxos.ReplicaID, address string) *node {
	if slices.ContainsFunc(w.hosts, func(o *node) bool { return o.id == id }) {
		w.mark("changes: place used again")
	}
	n := newNode(w, id)
	n.listens = address
	n.build, n.bestBuild = newBuild, newBuild
	n.disk.format(replica.PhaseRecovering)
	w.after(n.dice.around(w.plan.replica.ElectionTimeout/2), func() { w.revive(n) })
	return n
}

// relocate restarts a machine with its disk at another address.
func (n *node) relocate(address string) {
	n.w.printf("member %v moves to %s", n, address)
	n.crash()
	n.listens = address
	n.w.restartLater(n)
}

// retire switches a former member off for ever.
func (n *node) retire(why string) {
	w := n.w
	if w.unchecked() && n != w.rollback.victim {
		w.rollback.ended(n, why, false)
	}
	w.check.retires(n, why)
	w.printf("member %v ends: %s", n, why)
	n.crash()
	n.retired = true
	w.former = slices.DeleteFunc(slices.Clone(w.former), func(o *node) bool { return o == n })
}

// refuses reports whether the receiver of a packet knows a later machine in the sender's place. The
// transport then refuses the sender's connection. In some runs it does not until the faults stop,
// because safety must not depend on that.
func (n *network) refuses(p packet) bool {
	w, from := n.w, p.from
	if p.to.rep.Members().Places[from.id].Since <= p.since {
		return false
	}
	if w.plan.porous && !w.calm {
		w.mark("changes: message of a former member delivered")
		return false
	}
	// A machine that does not vote may only lack a notice. It gives up much later.
	if p.process == from.process && (p.member || w.calm && slices.Contains(w.former, from)) {
		from.later(n.delay(), func() {
			w.mark("changes: former member refused")
			from.retire("its connection is refused")
		})
	}
	return true
}

// uninformed reports whether a former member still runs, though it knows the address of a member. One
// that a wrong address has made the twin of its successor is left to the transport, which refuses
// the second process of a place.
func (n *node) uninformed() bool {
	return n.runs() && n.rep.Since() < n.w.membership().Places[n.id].Since && slices.ContainsFunc(n.w.nodes, func(o *node) bool {
		m := n.rep.Members()
		return o.id != n.id && m.Voters.Has(o.id) && m.Places[o.id].Address == o.listens
	})
}

// dismissFormer requires that the former members learn the news, and switches off those that cannot.
func (w *group) dismissFormer() {
	const patience = 5 * time.Second
	if !w.runUntil(patience+max(0, w.stallEnds-w.now), func() bool { return !slices.ContainsFunc(w.former, (*node).uninformed) }) {
		w.fail("%v after the faults have stopped, a former member still runs: %s", patience, w.state())
	}
	for _, n := range w.former {
		n.retire("the operator switches it off")
	}
}

// membersSettled reports whether no change is under way, all members know the membership, and the
// leader has no reason to hand over.
func (w *group) membersSettled(leader *node) bool {
	m := w.membership()
	return w.steward.idle() && m.All() == m.Voters && !slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.astray() || n.rep.Members().Number != m.Number || preference(m.Places[n.id]) > preference(m.Places[leader.id])
	})
}

// placementDelay returns the time for which a new leader may keep a member of a higher priority waiting.
func (w *world) placementDelay() (delay time.Duration) {
	const timeouts = 20 // a new leader waits so many election timeouts
	for _, g := range w.groups {
		if slices.ContainsFunc(g.nodes, func(n *node) bool { return g.membership().Places[n.id].Priority > 0 }) {
			for _, n := range g.nodes {
				delay = max(delay, timeouts*n.opts.ElectionTimeout)
			}
		}
	}
	return delay
}

// preference orders the members as leaders.
func preference(p paxos.Place) int {
	if p.Drained {
		return -1
	}
	return int(p.Priority)
}

// reachable reports whether a member is at the chosen address, and the others cannot forget that.
func (n *node) reachable() bool { return !n.astray() && (n.movedIn == 0 || n.w.wellKnown(n.movedIn)) }

// astray reports whether a member is at another address than the chosen one.
func (n *node) astray() bool { return n.listens != n.w.membership().Places[n.id].Address }
