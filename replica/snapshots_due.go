package replica

import "diskv/paxos"

// A restart loads the newest snapshot, reads the log after it, and repeats the work of its
// commands. So a snapshot is due when the log or the work has outgrown the data. The limits
// grow with the data, and so the cost of snapshots stays a small share of both.
const (
	// workPerByte is the work that counts like a byte of the log. It is about ten times the
	// work to write a byte of a snapshot. The default of SnapshotMinBytes equals a second.
	workPerByte = 32
	// idleMinBytes is a size of the log that is small compared to any data.
	idleMinBytes = 2 << 10
	// idleWorkShare is the divisor of SnapshotMinBytes for the work that is small compared
	// to any restart.
	idleWorkShare = 8
	// leastGrowth is the multiple of SnapshotMinBytes by which the data may always grow without a snapshot.
	leastGrowth = 8
)

// snapshotDue returns the size of the log at which a snapshot is due: the size
// of the snapshot plus a minimum. It differs between the members, so that they
// do not all write at once. The leader has the highest.
func (r *Replica) snapshotDue() int64 {
	due := r.machine.Bytes() + r.opts.SnapshotMinBytes
	place := int64(r.id.Index)
	if r.leading {
		place += paxos.MaxReplicas // after every other member
	}
	return due + due/16*place
}

// idleDue returns the size of the log above which an idle replica takes a
// snapshot. It is a quarter of the data. So a pause costs at most four times
// the bytes written before it, and the disk holds little more than the data.
func (r *Replica) idleDue() int64 {
	return max(r.machine.Bytes()/4, min(r.opts.SnapshotMinBytes/4, idleMinBytes))
}

// maySnapshot reports whether a snapshot can begin now, and would cover something new.
func (r *Replica) maySnapshot() bool {
	s := &r.snapshots
	return s.taking == nil && s.incoming == nil && r.digests.reload == nil && r.core.Applied() > s.newest.Slot &&
		r.exec.whole() && (!s.failed || r.now.Mono >= s.failedAt+snapshotRetry)
}

// urgentSnapshot reports whether even a busy replica needs a snapshot.
func (r *Replica) urgentSnapshot() bool {
	s := &r.snapshots
	return s.wanted || max(s.logBytes, s.work/workPerByte) >= r.snapshotDue() || r.grown()
}

// grown reports whether the data has grown by a third since the last snapshot. A log of new keys never
// outgrows the data, but it replays several times slower than a snapshot loads.
func (r *Replica) grown() bool {
	s := &r.snapshots
	due := max(s.data/3, leastGrowth*r.opts.SnapshotMinBytes)
	due += due / 16 * int64(r.id.Index)
	return s.logBytes >= due && r.machine.Bytes()-s.data >= due
}

// idleSnapshot reports whether the replica is idle, and a snapshot is worth its cost then.
func (r *Replica) idleSnapshot() bool {
	s := &r.snapshots
	if r.now.Mono < s.activeAt+r.opts.IdleTime || r.shrinking() {
		return false
	}
	return s.logBytes > r.idleDue() || s.work/workPerByte > max(r.idleDue(), r.opts.SnapshotMinBytes/idleWorkShare)
}

// yieldToSnapshot ends the turn after a slot if a snapshot is urgent. Under a backlog every
// turn might otherwise end within a slot, where no snapshot can begin. The turn of applyAll
// has no limit, and goes on.
func (r *Replica) yieldToSnapshot() {
	if r.exec.left <= r.opts.TurnWork && r.maySnapshot() && r.urgentSnapshot() {
		r.exec.left = 0
	}
}
