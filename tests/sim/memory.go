package sim

import "diskv/replica"

// A member with little free memory slows its writes during a snapshot, and every member drops its state before it
// loads a received one. Neither may change an outcome.

// writeRate returns the argument of SlowWrites. Some groups are short of memory during all their snapshots.
func (n *node) writeRate() int64 {
	if n.w.calm || !n.rep.Saving() || !newDice(n.w.seed, 93).chance(0.3) {
		return 0
	}
	n.w.mark("writes slow down for a snapshot")
	return 20 << 10
}

// DropKeys implements replica.Dropping. The keys stay for the observer unless they hold files, and each use by the replica fails.
func (m *machine) DropKeys() {
	m.vacant = true
	if m.store != nil && m.store.Values().Active() {
		m.store.DropKeys()
	}
}

// loadSnapshot takes its time, so that elections and requests meet a member without a state.
func (n *node) loadSnapshot() {
	loaded, took := n.received, n.disk.syncTime()
	if n.suffers(0.3) {
		took = n.dice.around(2 * n.w.plan.replica.ElectionTimeout)
	}
	n.later(took, func() {
		n.put(func(r *replica.Replica) {
			n.w.mark("snapshot installed")
			r.SnapshotWritten(0, loaded, nil)
		})
	})
}
