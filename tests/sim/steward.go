package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// steward is the operator who changes the members of one group, during all other events. It repeats
// an order at any member that claims to lead, like diskvctl, and sometimes gives up. A group without
// changes has a nil steward.
type steward struct {
	w       *group
	dice    dice
	order   *order   // the present one, or nil
	open    []*order // the present one, and ended ones whose Change may still be chosen
	ended   int      // number of orders
	address int      // number of the last address in use
	done    *order   // the last one that has succeeded, or nil
}

// order is one command of the steward.
type order struct {
	replica.MemberChange       // without a Kind: ID shall lead
	of                   *node // the machine that had the place ID at the start
	dead                 bool  // that machine has died before
	stays                bool  // that machine does not move
	survivor             *node // gives that machine up while the group has no leader; may be nil
	until                time.Duration
	began, asked         uint64 // Numbers of the membership at the start, and at the last attempt
	err                  error  // the last answer
}

func (o *order) String() string {
	verb := [...]string{"lead", "add", "remove", "replace", "move", "priority", "drain"}[o.Kind]
	return fmt.Sprintf("%s %+v", verb, o.MemberChange)
}

func (s *steward) idle() bool { return s == nil || s.order == nil }

// startSteward gives orders until the faults stop.
func (w *group) startSteward() {
	s := w.steward
	if s == nil {
		return
	}
	w.sometimes(s.dice, w.plan.orderEvery, func() {
		if s.idle() && w.leader() != nil {
			s.drawOrder()
		}
	})
}

// drawOrder begins a random order, unless that could cost the group its majority for ever.
func (s *steward) drawOrder() {
	w, d := s.w, s.dice
	n := w.nodes[d.IntN(len(w.nodes))]
	if leader := w.leader(); d.chance(0.25) {
		n = leader
	}
	if s.drawSlip(n) {
		return
	}
	o := s.newOrder(n, s.drawChange(n))
	if o.Kind == replica.MoveMember && len(s.openOrders()) > 0 {
		return // the place may have another machine by then
	}
	if o.Kind != replica.RemoveMember && o.Address != "" && !s.hasRoom() || !w.mayOrder(o) {
		return
	}
	s.begin(o)
	s.prepare()
	switch {
	case d.chance(0.3):
		w.isolate(w.drawNode(d)) // it will campaign with the old members
	case !d.chance(0.4) || !w.mayLose(n):
	case o.Kind != replica.RemoveMember && !w.keepsMajority(n, s.openOrders()):
	case o.Kind == replica.MoveMember:
		w.mark("changes: machine moved before the order")
		n.relocate(o.Address)
	case o.Kind == replica.ReplaceMember || o.Kind == replica.RemoveMember:
		w.mark("changes: order for a dead machine")
		o.survivor = w.survivorOf(n)
		n.crash()
		w.loseDisk(n, false)
		n.dead, o.dead = true, true
	}
}

// prepare arranges for a long command to meet the present order, or for an old copy to outlast it.
func (s *steward) prepare() {
	w, d := s.w, s.dice
	if w.moves == nil && w.check.limited() && d.chance(0.5) {
		w.pipeline(w.anyMember(), []*operation{w.longWrite(0.4 + d.Float64())}, nil)
	}
	if w.plan.faults[faultPutBack] == 0 || !d.chance(0.3) {
		return
	}
	n := w.choose(func(n *node) bool { return n.intact() && n.image == nil && !n.led })
	if n == nil {
		return
	}
	n.image = n.disk.copy()
	w.kill(n) // the others recognise the copy by the next start
	w.sometimes(d, w.plan.replica.ElectionTimeout, func() {
		if n.image != nil && n.image.members.At != w.membership().At && slices.Contains(w.nodes, n) && w.mayPutBack(n) {
			w.fault(faultPutBack)
		}
	})
}

// hasRoom reports whether the simulation can take a machine for each open order, and two more.
func (s *steward) hasRoom() bool { return len(s.w.hosts)+len(s.open)+2 < maxHosts }

// drawChange draws a change for a member. The group tends to the size of its plan.
func (s *steward) drawChange(n *node) replica.MemberChange {
	w, d := s.w, s.dice
	grows := 0.25
	if len(w.nodes) < w.plan.wanted {
		grows = 0.9
	}
	switch p := d.Float64(); {
	case p < 0.6 && d.chance(grows):
		return replica.MemberChange{Kind: replica.AddMember, Address: s.drawAddress()}
	case p < 0.6:
		return replica.MemberChange{Kind: replica.RemoveMember, ID: n.id, Address: w.membership().Places[n.id].Address}
	case p < 0.77:
		address := s.drawAddress()
		joining := w.choose(func(n *node) bool { return w.membership().Joining.Has(n.id) && !n.astray() })
		if joining != nil && len(s.openOrders()) == 0 && d.chance(0.5) {
			address = joining.listens // it was started first, and has a place of its own
		}
		return replica.MemberChange{Kind: replica.ReplaceMember, ID: n.id, Address: address}
	case p < 0.84:
		return replica.MemberChange{Kind: replica.MoveMember, ID: n.id, Address: s.newAddress()}
	case p < 0.87: // seldom, because a new leader waits long before it hands over
		return replica.MemberChange{Kind: replica.SetPriority, ID: n.id, Priority: uint8(d.IntN(3))}
	case p < 0.94:
		return replica.MemberChange{Kind: replica.SetDrained, ID: n.id, Drained: !w.membership().Places[n.id].Drained}
	}
	return replica.MemberChange{ID: n.id}
}

func (s *steward) newAddress() string {
	s.address++
	return peerAddress(s.address)
}

// drawAddress returns the address for a new machine. Some have that of a retired one.
func (s *steward) drawAddress() string {
	w := s.w
	old := w.hosts[s.dice.IntN(len(w.hosts))]
	ordered := slices.ContainsFunc(s.open, func(o *order) bool { return o.Address == old.listens })
	if _, listed := w.membership().Find(old.listens); w.hostAt(old.listens) != nil || listed || ordered {
		return s.newAddress()
	}
	w.mark("changes: address used again")
	return old.listens
}

func (s *steward) newOrder(n *node, c replica.MemberChange) *order {
	w := s.w
	number := w.membership().Number
	return &order{MemberChange: c, of: n, began: number, asked: number, until: w.now + s.dice.around(20*w.plan.replica.ElectionTimeout)}
}

// giveUp records that a new group need not wait for the build of the member that an order ends or moves.
func (o *order) giveUp() {
	if o.Kind == replica.RemoveMember || o.Kind == replica.ReplaceMember || o.Kind == replica.MoveMember {
		o.of.givenUp = true
	}
}

// begin makes an order the present one.
func (s *steward) begin(o *order) {
	s.w.printf("steward: %v", o)
	s.order, s.open = o, append(s.open, o)
	if s.w.check.highest == 0 {
		o.giveUp()
	}
	s.ask(o)
	if o.Kind == replica.MoveMember && !o.stays {
		s.followAddress(o)
	}
}

// ask repeats an order until it ends.
func (s *steward) ask(o *order) {
	w := s.w
	if s.order != o {
		return
	}
	if w.now > o.until && !w.calm {
		w.mark("changes: order given up")
		s.end(o)
		return
	}
	w.after(s.dice.between(w.plan.sync, 2*w.plan.replica.Heartbeat), func() { s.ask(o) })
	leaders := slices.DeleteFunc(slices.Clone(w.hosts), func(n *node) bool { return !n.led })
	if len(leaders) == 0 {
		if o.survivor != nil {
			s.giveUp(o)
		}
		return
	}
	n := leaders[s.dice.IntN(len(leaders))]
	n.put(func(r *replica.Replica) {
		if s.order != o {
			return
		}
		o.asked = w.membership().Number
		if o.Kind == 0 {
			o.err = r.MoveLeader(o.ID)
		} else {
			_, o.err = r.ChangeMembers(o.MemberChange)
		}
		w.printf("steward: member %v answers %v: %v", n, o, o.err)
		if o.err != nil && strings.Contains(o.err.Error(), "the group is new") { // a sharded one is so for longer than its first slot
			o.giveUp()
		}
		s.answered(n, o)
	})
}

// answered handles the answer of a member.
func (s *steward) answered(n *node, o *order) {
	w := s.w
	switch {
	case errors.Is(o.err, replica.ErrPending), errors.Is(o.err, replica.ErrNotLeader):
	case n.rep.Members().Number < o.began:
		// A deposed leader judges by its own log.
	case o.err != nil:
		w.mark("changes: order refused")
		w.checkRefusal(n, o)
		s.end(o)
	default:
		w.checkDone(n, o)
		s.done = o
		s.end(o)
	}
}

// end ends the present order.
func (s *steward) end(o *order) {
	s.order = nil
	s.ended++
	s.w.after(0, func() { s.tend(o) })
}

// tend takes care of the machine of an order that has ended.
func (s *steward) tend(o *order) {
	w, n := s.w, o.of
	former := slices.Contains(w.former, n)
	switch {
	case former && o.err == nil && (o.dead || s.dice.chance(0.4)):
		w.mark("changes: former member switched off")
		n.retire("the operator switches it off")
	case o.dead:
		n.dead = false // it returns with an empty disk
		w.restartLater(n)
	}
}

// followAddress keeps the machine of an order at its chosen address, for as long as the order may
// change that. A restart takes longer than the syncs by which the members remember the address.
func (s *steward) followAddress(o *order) {
	w, n := s.w, o.of
	m := w.membership()
	if !slices.Contains(w.nodes, n) || s.order != o && m.Number > o.asked && !n.astray() {
		return
	}
	movesAgain := !s.idle() && s.order.of == n && s.order.Address == n.listens
	remembered := w.wellKnown(n.movedIn) || w.calm && w.places(func(o *node) bool { return o.facts.kept >= n.movedIn }) != 0
	if n.astray() && !movesAgain && (n.listens == o.Address || remembered) {
		n.relocate(m.Places[n.id].Address)
	}
	w.after(w.plan.replica.ElectionTimeout, func() { s.followAddress(o) })
}

// strike often injects a fault while a Change is under way, or has just been chosen.
func (s *steward) strike() {
	if s == nil || s.w.calm || !s.dice.chance(s.w.plan.strike) {
		return
	}
	w := s.w
	kinds := []faultKind{
		faultCrashLeader, faultCrashLeader, faultCrashMajority, faultBounce, faultPauseLeader, faultFreeze, faultIsolateLeader,
		faultIsolateLeader, faultSplit, faultOneWay, faultTransferLeadership, faultLoseLeader, faultLose, faultPutBack,
	}
	w.after(s.dice.between(0, w.soon()/2), func() {
		if !w.calm {
			w.mark("changes: fault meets a Change")
			w.fault(kinds[s.dice.IntN(len(kinds))])
		}
	})
}

// openOrders returns the orders whose Change may still be chosen.
func (s *steward) openOrders() []*order {
	if s == nil {
		return nil
	}
	s.open = slices.DeleteFunc(s.open, func(o *order) bool { return o != s.order && o.asked < s.w.membership().Number })
	return s.open
}

// mayOrder reports whether the group survives an order. With all disks intact, that is for the
// leader to judge. A lost disk may be too recent for it to know.
func (w *group) mayOrder(o *order) bool {
	whole := func(n *node) bool {
		return n.intact() && n.reachable() || !n.joined && w.membership().Joining.Has(n.id)
	}
	orders := append(slices.Clip(w.steward.openOrders()), o)
	return w.places(whole) == w.membership().All() && len(orders) == 1 || w.keepsMajority(nil, orders)
}

// keepsMajority reports whether a majority of the voters has its disks without one member, whichever
// of the orders take effect. A Change of the voters needs the earlier voters too until it is settled.
func (w *group) keepsMajority(without *node, orders []*order) bool {
	m := w.membership()
	whole := w.places(func(n *node) bool { return n != without && n.intact() && n.reachable() })
	if (m.Leaving != 0 || !w.wellKnown(m.At)) && !m.before.Majority(whole) {
		return false
	}
	// The leader may count a joining member before it hears of the loss of its disk.
	voters := m.Voters | m.Joining&^whole&w.places(func(n *node) bool { return n.joined })
	return survives(voters, m.Joining, whole, orders)
}

// survives reports whether whole is a majority of the voters after each selection of the orders.
// The removal of a member does not excuse its replacement, because only the latter may be chosen.
func survives(voters, joining, whole paxos.Members, orders []*order) bool {
	type outcome struct{ voters, whole paxos.Members }
	outcomes := []outcome{{voters, whole}}
	for _, o := range orders {
		for _, after := range outcomes {
			switch place := paxos.Only(o.ID); o.Kind {
			case replica.RemoveMember:
				after.voters &^= after.whole & place
			case replica.ReplaceMember, replica.MoveMember:
				after = outcome{after.voters | joining&place, after.whole &^ place}
			default:
			}
			if !slices.Contains(outcomes, after) {
				outcomes = append(outcomes, after)
			}
		}
	}
	return !slices.ContainsFunc(outcomes, func(o outcome) bool { return o.voters != 0 && !o.voters.Majority(o.whole) })
}
