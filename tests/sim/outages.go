package sim

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// In some runs about values on disk, the storage of one member or of all fails its reads for a while, and members
// restart meanwhile. Either only the value files fail, or the log and the snapshot too, and perhaps IDENTITY.
// No byte is damaged. These rules hold:
//
//   - No client gets an error, and no process ends for a lost value.
//   - A member learns that its disk can be spared only if the others with their disks are a quorum, or are its only partner.
//     That quorum has every slot that the member had helped to choose.

// errRead is the error of a read that may pass.
var errRead = &fs.PathError{Op: "read", Path: "file", Err: errDisk}

// outage is the last one of a member's storage.
type outage struct {
	until  time.Duration
	all    bool             // the log and the snapshot fail too
	voted  paxos.Slot       // the last slot in its log that was known as chosen at that start
	asking *replica.Replica // the process of a member that could not read them; nil: none
}

func (n *node) inOutage() bool { return !n.w.calm && n.w.now < n.outage.until }

func (n *node) asks() bool { return n.outage.asking != nil }

// beginOutage fails the reads of one member or of all, and restarts some of them.
func (w *group) beginOutage() {
	d := w.values.dice
	if slices.ContainsFunc(w.nodes, (*node).inOutage) {
		return
	}
	hit := w.nodes
	if d.chance(0.5) {
		hit = []*node{w.drawNode(d)}
	}
	all, lasts := d.chance(0.3), d.around(2*w.plan.replica.ElectionTimeout)
	switch {
	case len(hit) == 1 && d.chance(0.5): // a bad sector
		all = true
		lasts = 20 * time.Second
	case all:
		lasts = d.between(time.Second, 7*time.Second)
	}
	for _, n := range hit {
		w.printf("the reads of member %v fail for %v", n, lasts)
		n.outage.until = w.now + lasts
		n.outage.all = all
		if all || d.chance(0.7) {
			w.kill(n)
		}
	}
}

// startAsking starts a process without its data if the disk fails, and reports whether it has done so.
func (n *node) startAsking(id replica.Identity) bool {
	w := n.w
	n.outage.asking = nil
	mayLoseSoon := func(o *node) bool { return o.disk.stale || o.makesRoom() }
	if !n.inOutage() || !n.outage.all || !id.HasLog() || slices.ContainsFunc(w.nodes, mayLoseSoon) {
		return false
	}
	w.mark("values: start cannot read its log")
	w.printf("member %v cannot read its disk", n)
	n.outage.voted = min(paxos.Slot(max(len(n.facts.newest), 1)-1), w.check.highest)
	if n.dice.chance(0.3) {
		w.mark("values: start cannot read its IDENTITY")
		id.Incarnation = paxos.Incarnation{}
		id.Cluster = 0
	}
	cfg := replica.Config{Options: n.opts, Identity: id, Rand: n.dice.Rand, Addresses: n.peers(), Machine: newMachine(n).forReplica(), Unreadable: errRead}
	n.outage.asking = must(replica.New(cfg))
	n.outage.asking.Start(n.clock.read(w.now))
	n.ask()
	return true
}

// ask runs a round of that process. Its messages take no detours.
func (n *node) ask() {
	w, r := n.w, n.outage.asking
	r.Tick(n.clock.read(w.now))
	out := r.Output()
	if len(out.Records) > 0 || out.Identity != nil || out.Lost != "" {
		w.fail("member %v changes a disk that it cannot read", n)
	}
	for _, e := range out.Messages {
		_, hello := e.Message.(paxos.FormHello)
		if _, asksForPermit := e.Message.(paxos.Standing); !hello && !asksForPermit {
			w.fail("member %v cannot read its disk, and sends a %T", n, e.Message)
		}
		if to := w.holder(e.To); !w.net.blocks(packet{from: n, to: to}) {
			to.put(func(r *replica.Replica) { r.Receive(e) })
		}
	}
	ended, over := errors.AsType[*replica.UnreadableError](out.Outdated)
	if !over && !w.calm {
		n.later(50*time.Millisecond, n.ask)
		return
	}
	r.Close()
	n.outage.asking = nil
	if over && ended.Spared {
		n.giveUpUnreadable()
	}
	w.after(0, func() { w.revive(n) })
}

// giveUpUnreadable checks the answer of the group. The disk is lost unless the last attempt can read it.
func (n *node) giveUpUnreadable() {
	w := n.w
	m := w.membership()
	others := w.places(func(o *node) bool { return o != n && o.intact() })
	if partner, ofTwo := m.Partner(n.id); !m.Voters.Majority(others) && (!ofTwo || !others.Has(partner)) {
		w.fail("member %v may give up its unreadable disk, though only the members %v have theirs", n, others)
	}
	if _, ofTwo := m.Partner(n.id); !ofTwo && n.intact() {
		n.checkOthersHold(n.outage.voted)
	}
	if n.inOutage() && n.intact() && w.mayLose(n) {
		w.mark("values: unreadable disk given up")
		w.lost(n)
		n.disk.damage()
		n.outage.until = 0
	}
}
