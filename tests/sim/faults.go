package sim

import (
	"slices"
	"time"

	"diskv/replica"
)

// faultKind is a kind of temporary fault.
type faultKind int

const (
	faultCrash faultKind = iota
	faultCrashLeader
	faultCrashAll
	faultCrashMajority
	faultBounce // a crash with an immediate restart
	faultStop   // a clean stop
	faultPause
	faultPauseLeader
	faultSplit
	faultOneWay
	faultIsolate
	faultIsolateLeader
	faultDiskStall
	faultClockStep
	faultTransferLeadership
	faultFreeze
	faultShrink
	faultRollOut
	faultMiscompute
	faultLose // this kind and the following ones change the content of a disk
	faultLoseLeader
	faultLoseAgain
	faultDamage
	faultCopy
	faultPutBack
	faultKinds
)

// leaderFaults hit the leader instead of a random member.
var leaderFaults = []faultKind{faultCrashLeader, faultStop, faultPauseLeader, faultIsolateLeader, faultTransferLeadership}

// startFaults injects faults until they stop.
func (w *group) startFaults() {
	total := 0.0
	for _, weight := range w.plan.faults {
		total += weight
	}
	if total == 0 {
		return
	}
	w.startFileDamage()
	w.sometimes(w.faultDice, w.plan.faultEvery, func() {
		x := w.faultDice.Float64() * total
		for k, weight := range w.plan.faults {
			if x -= weight; x < 0 {
				w.fault(faultKind(k))
				break
			}
		}
	})
}

// fault injects a fault.
func (w *group) fault(k faultKind) {
	d := w.faultDice
	n := w.drawNode(d)
	w.trace.note(w.now, noteFault, uint64(k), uint64(n.id))
	if slices.Contains(leaderFaults, k) {
		if n = w.leader(); n == nil {
			return
		}
	}
	w.faults++
	switch k {
	case faultCrash, faultCrashLeader:
		w.kill(n)
	case faultCrashAll:
		if d.chance(0.3) {
			w.mark("crash of all")
			for _, n := range w.nodes {
				w.kill(n)
			}
		}
	case faultCrashMajority:
		nodes := w.nodes // a crash may complete the choice of a Change
		for _, i := range d.Perm(len(nodes))[:len(nodes)/2+1] {
			w.kill(nodes[i])
		}
	case faultBounce:
		if n.rep != nil {
			n.crash()
			n.w.after(d.between(0, 5*time.Millisecond), func() { w.revive(n) })
		}
	case faultStop:
		w.stop(n)
	case faultPause, faultPauseLeader:
		w.pause(n)
	case faultSplit:
		w.mark("partition")
		w.printf("the network is parted")
		w.net.split(uint(d.Uint64()))
		w.healLater()
	case faultOneWay:
		w.mark("one-way cut")
		to := w.drawNode(d)
		w.printf("nothing gets from member %v to %v", n, to)
		w.net.cut[n.host][to.host] = true
		w.healLater()
	case faultIsolate, faultIsolateLeader:
		w.isolate(n)
	case faultDiskStall:
		w.mark("disk stall")
		n.disk.stalled = w.now + d.around(3*w.plan.replica.ElectionTimeout)
	case faultClockStep:
		n.clock.wall += d.between(-50*time.Millisecond, 50*time.Millisecond) / 4
	case faultTransferLeadership:
		n.put(func(r *replica.Replica) { r.TransferLeadership() })
	case faultFreeze:
		w.freeze(n, d.around(4*w.plan.replica.ElectionTimeout))
	case faultShrink:
		w.shrink()
	case faultRollOut:
		w.rollOut()
	case faultMiscompute:
		w.miscompute(n)
	case faultLose, faultLoseLeader, faultLoseAgain, faultDamage, faultCopy, faultPutBack:
		w.diskFault(k)
	}
}

// leader returns a member that considers itself the leader, or nil.
func (w *group) leader() *node {
	for _, n := range w.nodes {
		if n.rep != nil && n.led {
			return n
		}
	}
	return nil
}

func (w *group) kill(n *node) {
	if n.rep != nil {
		n.crash()
		w.restartLater(n)
	}
}

// restartLater restarts a member after a while.
func (w *group) restartLater(n *node) {
	w.after(w.faultDice.around(2*w.plan.replica.ElectionTimeout), func() { w.revive(n) })
}

// revive starts a member that is down.
func (w *group) revive(n *node) {
	switch {
	case n.rep != nil || n.asks() || w.gone || n.dead || n.retired:
	case w.halted > w.now && !w.calm:
		w.after(w.halted-w.now, func() { w.revive(n) })
	default:
		n.start()
	}
}

// stop ends a process cleanly, after a leadership transfer.
func (w *group) stop(n *node) {
	n.put(func(r *replica.Replica) {
		r.RetireLease()
		r.TransferLeadership()
	})
	n.later(w.plan.replica.ElectionTimeout, func() {
		if !w.calm {
			w.mark("clean stop")
			w.kill(n)
		}
	})
}

func (w *group) pause(n *node) {
	w.mark("pause")
	n.paused = max(n.paused, w.now+w.faultDice.around(4*w.plan.replica.ElectionTimeout))
	w.printf("member %d stands still until %v", n.id, n.paused)
}

func (w *group) isolate(n *node) {
	w.mark("isolated")
	w.printf("member %v is cut off", n)
	w.net.isolate(n)
	w.healLater()
}

func (w *group) healLater() {
	w.after(w.faultDice.around(6*w.plan.replica.ElectionTimeout), func() {
		w.printf("the network is whole")
		w.net.heal()
	})
}
