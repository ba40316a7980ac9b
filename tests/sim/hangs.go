package sim

import (
	"slices"
	"time"

	"diskv/replica"
)

// In some runs the disks of several members hang for a long time, also beyond the other faults. Each member must say so within ten seconds, whether or not the
// group has work.

const (
	hangTime   = 12 * time.Second
	hangNotice = 10 * time.Second
)

// startHangs lets some disks hang among the other faults.
func (w *group) startHangs() {
	d := w.newDice(98)
	if w.light || !d.chance(0.05) {
		return
	}
	w.after(d.between(0, time.Second), func() {
		if !w.calm {
			w.hang(hangTime, w.drawNode(d), w.drawNode(d))
		}
	})
}

func (w *group) hang(length time.Duration, members ...*node) {
	w.stallEnds = max(w.stallEnds, w.now+length)
	for _, n := range members {
		n.disk.hangsUntil = w.now + length
	}
}

// majorityCanSync reports whether the disks of most members do not hang.
func (w *group) majorityCanSync() bool {
	syncing := 0
	for _, n := range w.nodes {
		if w.now >= n.disk.hangsUntil {
			syncing++
		}
	}
	return syncing > len(w.nodes)/2
}

// hangWhileIdle lets some disks of a whole group hang. Exactly their members must say so, and all must be back afterwards.
func (w *group) hangWhileIdle() {
	d := w.newDice(99)
	if !d.chance(0.1) || !w.runUntil(maxSettle, w.agreed) {
		return
	}
	w.mark("disk hangs")
	first, second := w.nodes[d.IntN(len(w.nodes))], w.nodes[d.IntN(len(w.nodes))]
	slowest := min(first.clock.rate, second.clock.rate, 1) // a member has only its own clock
	notice := time.Duration(float64(hangNotice) / slowest)
	w.hang(notice+hangTime-hangNotice, first, second)
	w.runUntil(notice, func() bool { return false })
	for _, n := range w.nodes {
		if hangs, err := w.now < n.disk.hangsUntil, n.rep.Status().DiskError; hangs != (err != nil) {
			w.fail("the disk of member %v hangs: %v; after %v it says: %v", n, hangs, notice, err)
		}
	}
	faulty := func(n *node) bool { return n.rep.Status().DiskError != nil }
	if !w.runUntil(maxSettle, func() bool { return !slices.ContainsFunc(w.nodes, faulty) && w.agreed() }) {
		w.fail("the members are not back after their disks have hung: %s", w.state())
	}
}

// probeDisk executes that part of an output.
func (n *node) probeDisk() {
	n.later(n.disk.syncTime(), func() {
		n.put(func(r *replica.Replica) { r.DiskProbed(nil) })
	})
}

// hangDelay returns the time for which a sync that has begun during the faults may still hang.
func (w *world) hangDelay() (delay time.Duration) {
	for _, g := range w.groups {
		delay = max(delay, g.stallEnds-w.now)
	}
	return delay
}
