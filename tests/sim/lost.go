package sim

import (
	"maps"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// diskCopy is an earlier content of a member's disk.
type diskCopy struct {
	id        replica.Identity
	log       *logDir
	peers     []byte
	snapshots map[paxos.Slot][]byte
	members   chosenMembership
}

// format initialises the disk for a replica without data: one of a new group, or one that
// has lost its disk.
func (d *disk) format(phase replica.Phase) {
	d.wipe()
	p := &d.w.plan
	id := replica.Identity{
		Group: paxos.GroupID(d.w.id), Index: d.node.id, Size: p.size, Service: d.node.emptyService(),
		Phase: phase, Incarnation: paxos.Incarnation{Nonce: d.node.nonce()},
	}
	if !d.node.founder() { // it starts with --join
		id.Cluster, id.Shared = d.w.cluster, true
		d.joined = epoch + int64(d.w.now)
	}
	d.store(id)
}

// damage initialises the disk as after a start that found a damaged log or snapshot. The
// replica still knows its cluster.
func (d *disk) damage() {
	old, peers := d.id, d.peers
	d.format(replica.PhaseRecovering)
	d.peers = peers
	id := d.id
	id.Cluster, id.Boot, id.Shared, id.Since = old.Cluster, old.Boot, old.Shared, old.Since
	d.store(id)
}

// wipe erases the disk of a member that is down.
func (d *disk) wipe() {
	d.boot++
	d.syncing, d.stale, d.fork = false, false, false
	d.queue, d.log, d.partial, d.peers = nil, nil, partialFile{}, nil
	d.snapshots = make(map[paxos.Slot][]byte)
	d.holds, d.owed = nil, nil
	d.values.files = nil
	d.values.discardedBelow = 0
	d.node.bySnap = false
	d.node.facts = memberFacts{}
}

// copy returns a copy of the disk's content.
func (d *disk) copy() *diskCopy {
	c := &diskCopy{id: d.id, log: &logDir{id: d.log.id, dropped: d.log.dropped}, peers: d.peers, snapshots: maps.Clone(d.snapshots), members: d.w.membership()}
	for _, s := range d.log.segments {
		c.log.segments = append(c.log.segments, segment{records: slices.Clone(s.records), last: s.last})
	}
	return c
}

// putBack replaces the disk's content by an old copy while the member is down.
func (d *disk) putBack(c *diskCopy) {
	fork := c.id.Incarnation.Nonce == d.id.Incarnation.Nonce
	d.wipe()
	d.store(c.id)
	d.log, d.snapshots, d.peers, d.stale, d.fork, d.forkBoot = c.log, c.snapshots, c.peers, true, fork, c.id.Boot
}

// nonce draws the nonce of a new incarnation of the disk.
func (n *node) nonce() uint64 { return 1 + n.dice.Uint64()>>1 }

// intact reports whether a member still has its votes.
func (n *node) intact() bool { return n.disk.id.Phase == replica.PhaseMember && !n.disk.stale }

// forgetful reports whether a member has lost its disk and is not readmitted yet.
func (n *node) forgetful() bool { return n.joined && !n.intact() }

// mayLose reports whether a member may lose its disk. A majority must keep its disks, or
// one of two. Members that have not joined, or are not readmitted, count as lost.
func (w *group) mayLose(n *node) bool {
	return (w.keepsMajority(n, w.steward.openOrders()) || w.survivorOf(n) != nil) && !w.doomed && !w.calm && n != w.values.keeper && !w.hasLastValues(n) &&
		!slices.ContainsFunc(w.nodes, func(n *node) bool { return n.disk.fork || n.makesRoom() || n.asks() })
}

// mayPutBack reports whether the old copy of a member's disk may be restored. If the disk
// was not lost in between, only the memory of the other members identifies the copy. The
// protocol guarantees nothing until they have told the member. Therefore all of them must
// remember the disk, and the network drops the votes of the copy, and those for it.
func (w *group) mayPutBack(n *node) bool {
	if n.image == nil || !n.intact() || !w.mayLose(n) || !w.outvotesCopy(n) {
		return false
	}
	if n.image.id.Incarnation.Nonce != n.disk.id.Incarnation.Nonce {
		return true
	}
	for _, o := range w.nodes {
		if o != n && o.intact() && !w.check.remembers(o, n.image.id) {
			return false
		}
	}
	return true
}

// outvotesCopy reports whether an old copy of a disk finds no majority among the earlier voters
// that it knows. Machines that have missed a Change could not tell that the copy is old.
func (w *group) outvotesCopy(n *node) bool {
	lags := func(o *node) bool { return o.intact() && o.facts.applied < w.membership().At }
	alone := func(m chosenMembership) bool { return m.Voters == paxos.Only(n.id) }
	return len(w.former) == 0 && !slices.ContainsFunc(w.nodes, lags) && !slices.ContainsFunc(w.check.history, alone)
}

// members returns the members that satisfy ok.
func (w *group) members(ok func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !ok(n) })
}

// choose returns a random member that satisfies ok, or nil.
func (w *group) choose(ok func(*node) bool) *node {
	of := w.members(ok)
	if len(of) == 0 {
		return nil
	}
	return of[w.faultDice.IntN(len(of))]
}

// diskFault injects a fault that destroys or changes the content of a disk. The process
// dies too.
func (w *group) diskFault(k faultKind) {
	var n *node
	switch k {
	case faultLose, faultDamage:
		if n = w.choose(w.mayLose); len(w.former) > 0 && w.faultDice.chance(0.3) {
			w.mark("changes: former member loses its disk")
			n = w.former[w.faultDice.IntN(len(w.former))]
		}
	case faultLoseLeader:
		if n = w.leader(); n != nil && !w.mayLose(n) {
			n = nil
		}
	case faultLoseAgain:
		n = w.choose(func(n *node) bool { return n.forgetful() && w.mayLose(n) })
	case faultCopy:
		if n = w.choose((*node).intact); n != nil {
			n.image = n.disk.copy()
			w.printf("the disk of member %d is copied", n.id)
		}
		return
	case faultPutBack:
		n = w.choose(w.mayPutBack)
	}
	if n == nil {
		return
	}
	n.crash()
	switch {
	case k == faultPutBack:
		w.mark("old copy put back")
		w.printf("an old copy is put back in the place of the disk of member %d", n.id)
		if n.image.members.Voters != w.membership().Voters {
			w.mark("changes: old copy of earlier voters put back")
		}
		w.net.ghosts(n)
		n.disk.putBack(n.image)
		n.image = nil
		if n.disk.fork {
			w.mark("forked copy put back")
		}
	case k == faultDamage && n.intact():
		w.mark("disk damaged")
		w.printf("the disk of member %d is damaged", n.id)
		w.lost(n)
		n.disk.damage()
	default:
		w.loseDisk(n, w.faultDice.chance(w.plan.bootstrap))
	}
	if w.faultDice.chance(0.5) {
		w.after(w.faultDice.between(0, 10*time.Millisecond), func() { w.revive(n) })
	} else {
		w.restartLater(n)
	}
}

// loseDisk erases the disk of a member that is down. bootstrap decides whether the member
// then starts as one of a new group, or normally.
func (w *group) loseDisk(n *node, bootstrap bool) {
	// Once the members can change, all founders may be empty at once. Told so, they would form again.
	forms := func(o *node) bool { return o != n && o.disk.id.Phase == replica.PhaseForming }
	bootstrap = bootstrap && (w.steward == nil || n.founder() && w.plan.size > 1 && !slices.ContainsFunc(w.hosts, forms))
	w.printf("the disk of member %v is lost, bootstrap %v", n, bootstrap)
	w.lost(n)
	phase := replica.PhaseRecovering
	if bootstrap {
		w.mark("lost with bootstrap")
		phase = replica.PhaseForming
	}
	n.disk.format(phase)
}

// lost records that a member is about to lose its disk.
func (w *group) lost(n *node) {
	w.trace.note(w.now, noteLost, uint64(n.id), n.disk.id.Incarnation.Nonce)
	w.mark("disk lost")
	if w.service == paxos.ServiceSharded && w.moving() {
		w.mark("cluster: disk lost in a move")
	}
	if n.forgetful() {
		w.mark("lost while recovering")
	} else if w.choose((*node).forgetful) != nil {
		w.mark("second disk lost")
	}
	w.net.ghosts(n)
}

// toldLost handles the replica's discovery that its disk is an old copy.
func (n *node) toldLost(why string) {
	w := n.w
	if n.healing && n.rep.StateDiffers() { // its memory is no source for a repair
		n.crashUnhealed()
		w.kill(n)
		return
	}
	if w.unchecked() {
		w.rollback.ended(n, why, false)
		return
	}
	if n.disk.room.refused && !n.disk.stale && n.disk.id.Phase != replica.PhaseRestored {
		n.giveUpLog()
		return
	}
	restoredAgain := n.disk.id.Phase == replica.PhaseRestored && w.genesis.served
	if !n.disk.stale && !restoredAgain && slices.Contains(w.nodes, n) {
		w.fail("member %d is told that its disk is lost, which it is not: %s", n.id, why)
	}
	w.mark("old copy found out")
	if n.disk.fork {
		w.mark("forked copy found out")
	}
	w.printf("member %d: %s", n.id, why)
	n.crash()
	n.disk.damage()
	w.after(n.dice.between(0, 10*time.Millisecond), func() { w.revive(n) })
}

// toldForked handles the replica's discovery that it is an old copy of the only voter.
func (n *node) toldForked(why string) {
	if n.w.unchecked() {
		n.w.rollback.ended(n, why, true)
		return
	}
	n.toldLost(why)
}

// readmitted handles the readmission of a member.
func (n *node) readmitted() {
	n.w.printf("member %d is readmitted as %v", n.id, n.disk.id.Incarnation)
	n.w.check.readmitted(n)
	if n.bySnap {
		n.w.mark("readmitted by snapshot")
	} else {
		n.w.mark("readmitted by log")
	}
	n.w.net.haunt(n)
}
