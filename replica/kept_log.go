package replica

import (
	"time"

	"diskv/paxos"
	"diskv/replica/internal/transfer"
)

// keptLog keeps entries below the newest snapshot for the members that lack them. With values on disk, snapshots are frequent and a
// copy is huge, so a member that was away for a minute would otherwise copy terabytes. Any member may lead when it returns, so all of
// them keep that log, also through a restart. They do so for as long as it is smaller than the values, and the disk has room.
type keptLog struct {
	snapshots   *snapshots
	diskReports *diskReports
	ruler       *logRuler
	diskBudget  *diskBudget
	reports     *reports
	transfers   *transfer.Sender

	active bool       // the log has such entries
	loaded paxos.Slot // of the snapshot at the start
	floor  paxos.Slot // stands for the position of a member that this process has not heard

	// During the replay.
	first  paxos.Slot // of the first entry
	chosen paxos.Slot // from which on the entries up to the snapshot are chosen; 0: not known
}

// replayEntry takes the slot of each replayed entry.
func (k *keptLog) replayEntry(s paxos.Slot) {
	if k.first == 0 {
		k.first = s
	}
}

// replayState takes each replayed hard state.
func (k *keptLog) replayState(h *paxos.HardState) {
	if h.LogStart != 0 && h.Commit >= k.snapshots.newest.Slot && k.chosen == 0 {
		k.chosen = h.LogStart
	}
}

// start ends the replay.
func (k *keptLog) start(core *paxos.Core) {
	if k.chosen != 0 && k.first != 0 {
		core.RestoreLogStart(max(k.chosen, k.first))
	}
	k.floor = core.LogStart() - 1
	k.loaded = k.snapshots.newest.Slot
	k.active = k.floor < k.loaded
	if k.active {
		k.snapshots.discountCovered()
	}
}

// lower returns the slot up to which the log may go, if snapshots cover another one.
func (k *keptLog) lower(now time.Duration, covered paxos.Slot, core *paxos.Core, others paxos.Members) paxos.Slot {
	drop := min(k.forCopies(now, covered, core, others), k.forAbsent(now, covered, core, others), k.forQuorum(now, covered, core, others))
	k.active = drop < covered
	return drop
}

// forCopies keeps the log after the snapshot of each member that takes a copy, until that member has caught up. It would otherwise need
// a second copy, at the latest from the next leader. This member's own transfers have their limits already.
func (k *keptLog) forCopies(now time.Duration, drop paxos.Slot, core *paxos.Core, others paxos.Members) paxos.Slot {
	for id := range others.All() {
		s, needed := k.transfers.Needs(now, id)
		if !needed || s+1 < core.LogStart() {
			continue
		}
		if k.transfers.Receivers().Has(id) || k.diskBudget.mayPin() && k.ruler.after(s) < k.snapshots.pinnedLimit(false) {
			drop = min(drop, s)
		}
	}
	return drop
}

// forQuorum keeps the log that a quorum would need after a restart of all members. A commit index reaches the disk only with the next
// entry, so the others may start just below this member's snapshot. They would all need a copy then, which may not fit on their
// disks, and no quorum could permit one. That log is short, so it stays on a tight disk too.
func (k *keptLog) forQuorum(now time.Duration, covered paxos.Slot, core *paxos.Core, others paxos.Members) paxos.Slot {
	voters := core.Members().Voters
	keptBeforeStart := k.floor < covered && covered == k.loaded // the disks are not measured yet
	guarded := keptBeforeStart || k.copyMayNotFit(now, voters)
	if !guarded || voters&others == 0 {
		return covered
	}
	needed := core.LogStart() - 1
	for id := range others.All() {
		s := k.diskReports.of[id].Kept
		lacking := others.Where(func(peer paxos.ReplicaID) bool { return k.diskReports.of[peer].Kept < s })
		if voters.Majority(voters &^ lacking) {
			needed = max(needed, s)
		}
	}
	return min(covered, max(needed, k.ruler.before(covered, k.snapshots.opts.SnapshotMinBytes/quorumShare)))
}

// copyMayNotFit reports whether the members may lack the space for a copy beside their own files.
func (k *keptLog) copyMayNotFit(now time.Duration, voters paxos.Members) bool {
	_, needsLow := k.reports.lowDisk(now, voters, 0)
	return k.snapshots.inFiles() > 0 || needsLow || !k.diskBudget.has(k.snapshots.machine.snapshotBytes())
}

// lacksProof reports whether the log has no entry left, as after a healing. In place of forQuorum, one more slot must then bring the
// commit index to the disks of the others.
func (k *keptLog) lacksProof(core *paxos.Core, others paxos.Members) bool {
	return core.Last() < core.LogStart() && others != 0 && k.snapshots.inFiles() > 0
}

// quorumShare is the divisor of SnapshotMinBytes for the most log of forQuorum, because a standing may be a second old.
const quorumShare = 4

func (k *keptLog) forAbsent(now time.Duration, covered paxos.Slot, core *paxos.Core, others paxos.Members) paxos.Slot {
	limit := k.snapshots.inFiles()
	if limit == 0 || !k.diskBudget.mayKeepLog() {
		return covered
	}
	drop := covered
	keepAfter := func(s paxos.Slot) {
		if s+1 >= core.LogStart() && k.ruler.after(s) < limit {
			drop = min(drop, s)
		}
	}
	for id := range others.All() {
		if standing := &k.diskReports.of[id]; standing.known {
			keepAfter(standing.Kept)
		} else {
			keepAfter(k.floor)
		}
		dropped := core.LogStart() - 1
		if core.Role() == paxos.Leader && core.Held(id) >= dropped {
			keepAfter(core.Held(id)) // its next standing may not show yet that it has installed a snapshot
		} else if k.diskReports.runsBelow(now, id, dropped) {
			keepAfter(dropped) // it takes a copy, and then needs the rest from whoever leads by then
		}
	}
	return drop
}
