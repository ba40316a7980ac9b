package sim

import (
	"fmt"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// rollback is the last act of a run with one group: an operator rolls a machine back to any earlier
// state of its disk. The copy has forgotten votes, and may decide slots a second time, alone or with
// members that lag. No protocol can prevent that, so the rules of the checker end here. These hold:
//
//   - No other member ends, loses its disk or retires.
//   - The copy is found out, unless it has caught up before anybody could tell.
//   - A copy that has acknowledged a write alone keeps its disk.
//   - If the copy has met no lagging member, the others go on.
type rollback struct {
	w      *group
	dice   dice
	copies map[*node]*diskCopy

	begun    bool
	victim   *node
	found    bool // the copy has lost its disk, or has ended
	accused  bool // another member ignores it
	wrote    bool // it has acknowledged a write as the only voter
	diverges bool // it may have formed a majority with lagging members
}

// startRollback copies the disks of random members at random times.
func (w *group) startRollback() {
	b := &rollback{w: w, dice: w.newDice(64), copies: map[*node]*diskCopy{}}
	if w.moves != nil || w.plan.doom != 0 || !w.changes && !b.dice.chance(0.3) {
		return
	}
	w.rollback = b
	w.sometimes(b.dice, w.plan.replica.ElectionTimeout/2, func() {
		n := w.nodes[b.dice.IntN(len(w.nodes))]
		if n.intact() && (b.copies[n] == nil || b.dice.chance(0.1)) {
			b.copies[n] = n.disk.copy()
		}
	})
}

// unchecked reports whether the rules of the checker have ended.
func (w *world) unchecked() bool {
	b := w.groups[0].rollback
	return b != nil && b.begun
}

func (b *rollback) fail(format string, args ...any) {
	panic(violation("after a roll-back: " + fmt.Sprintf(format, args...) + b.w.state()))
}

func (b *rollback) run() {
	if b == nil {
		return
	}
	w, d := b.w, b.dice
	victims := w.members(func(n *node) bool { return b.copies[n] != nil })
	if len(victims) == 0 || len(w.nodes) == 1 || w.level < newBuild {
		return
	}
	b.begun, b.victim = true, victims[d.IntN(len(victims))]
	n, timeout := b.victim, w.plan.replica.ElectionTimeout
	if n.led && d.chance(0.8) {
		n.put(func(r *replica.Replica) { r.TransferLeadership() })
		w.sleep(timeout)
	}
	lagging := b.cutOffMinority()
	writes := 1
	if len(lagging) > 0 && d.chance(0.5) {
		writes = 10 // the lagging members will propose for slots that are chosen
	}
	for range writes {
		b.mustWrite(w.members(func(o *node) bool { return !slices.Contains(lagging, o) }))
	}
	if n.led {
		const announcement = 10 * time.Second // the interval at which a leader announces the growth of its log
		w.sleep(announcement + timeout)
	}
	last := n.rep.Status().Applied
	w.sleep(timeout / 2) // for its last acknowledgements

	b.putBack()
	if len(lagging) > 0 || d.chance(0.5) {
		b.runApart(append(lagging, n))
	}
	w.net.heal()
	caughtUp := func() bool {
		return !b.diverges && !b.wrote && n.runs() && n.rep.Status().Applied >= last && b.sharesLog()
	}
	if !w.runUntil(maxSettle, func() bool { return b.found || b.accused || caughtUp() }) && !b.diverges {
		b.fail("nobody has found out that member %v is an old copy", n)
	}
	if b.diverges {
		b.write(w.nodes, 4*timeout)
		return
	}
	b.mustWrite(w.nodes)
}

// sharesLog reports whether the copy takes its entries from another member, or another member from it.
func (b *rollback) sharesLog() bool {
	return slices.ContainsFunc(b.w.nodes, func(n *node) bool {
		if !n.runs() {
			return false
		}
		id, known, _ := n.rep.Leader()
		if n == b.victim {
			return known && id != n.id
		}
		own, other := n.rep.Status(), b.victim.rep.Status()
		return known && id == b.victim.id && b.victim.led && own.Ballot == other.Ballot && own.Applied == other.Applied
	})
}

// cutOffMinority sometimes lets the largest tolerated number of other members lag.
func (b *rollback) cutOffMinority() []*node {
	w := b.w
	if !b.dice.chance(0.3) {
		return nil
	}
	lagging := w.members(func(n *node) bool { return n != b.victim && !n.led })
	lagging = lagging[:min(len(lagging), (len(w.nodes)-1)/2)]
	b.split(lagging)
	b.diverges = len(lagging) > 0
	return lagging
}

// split lets some members reach only each other.
func (b *rollback) split(side []*node) {
	var hosts uint
	for _, n := range side {
		hosts |= 1 << n.host
	}
	b.w.net.heal()
	b.w.net.split(hosts)
}

func (b *rollback) putBack() {
	w, n := b.w, b.victim
	c := b.copies[n]
	w.mark("one group: machine rolled back")
	w.printf("member %v is rolled back to %+v", n, *c.members.Membership)
	if c.members.Voters == paxos.Only(n.id) {
		w.mark("changes: founder rolled back")
	}
	n.crash()
	n.disk.putBack(c)
	n.disk.fork = false // the network carries its votes, and its starts count
	w.revive(n)
}

// runApart lets the copy restart and take writes where the majority cannot reach it.
func (b *rollback) runApart(side []*node) {
	w, n := b.w, b.victim
	b.split(side)
	for range 1 + b.dice.IntN(3) {
		b.write(side, 6*w.plan.replica.ElectionTimeout)
	}
	if !b.found && b.dice.chance(0.5) {
		n.crash()
		w.net.heal()
		w.revive(n)
	}
}

func (b *rollback) mustWrite(among []*node) {
	if !b.write(among, maxSettle) {
		b.fail("the group takes no write")
	}
}

// write offers a write to the leaders among some members, until one acknowledges it or the time is up.
func (b *rollback) write(among []*node, limit time.Duration) (done bool) {
	w := b.w
	command := (&operation{key: "rolled", words: []string{"SET", "rolled", fmt.Sprint(w.now)}}).encode(0)
	for end := w.now + limit; !done && w.now < end; {
		for _, n := range among {
			if !n.led {
				continue
			}
			n.put(func(r *replica.Replica) {
				alone := n.disk.stale && r.Members().Voters == paxos.Only(n.id)
				r.Propose(afterRollback(func() { done, b.wrote = true, b.wrote || alone }), command)
			})
		}
		w.runUntil(w.plan.replica.ElectionTimeout, func() bool { return done })
	}
	return done
}

// afterRollback is the token of a write. The driver calls it if the write is done.
type afterRollback func()

// ended handles a member that stops voting. keeps tells whether it leaves its disk to the operator.
func (b *rollback) ended(n *node, why string, keeps bool) {
	w := b.w
	switch {
	case n != b.victim || b.found:
		b.fail("the healthy member %v ends: %s", n, why)
	case b.wrote && !keeps:
		b.fail("member %v has acknowledged writes alone, and gives up its disk: %s", n, why)
	case keeps:
		w.mark("changes: old copy keeps its writes")
	case b.copies[n].members.Voters == paxos.Only(n.id):
		w.mark("changes: old copy of a founder recovers")
	}
	w.mark("one group: rolled-back machine found out")
	w.printf("member %v: %s", n, why)
	b.found = true
	n.crash()
	n.disk.format(replica.PhaseRecovering)
	w.revive(n)
}

// contradicted handles a member that has begun to ignore another one.
func (b *rollback) contradicted(n *node, e replica.Event) {
	if !b.diverges && e.Attrs[1] != b.victim.id && n != b.victim {
		b.fail("member %v ignores a healthy member: %v", n, e.Attrs)
	}
	b.w.mark("changes: contradiction")
	b.accused = true
}
