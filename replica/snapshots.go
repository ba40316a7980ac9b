package replica

import (
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
)

// snapshots decides when a replica writes its state to a file. A restart loads the newest snapshot,
// reads the log after it, and repeats the work of its commands. Without snapshots the log would fill the
// disk, and each restart would take longer than the last. So a snapshot is due when the log or the work has
// outgrown the data. The limits grow with the data, and so the cost of snapshots stays a small share of both.
//
// A snapshot loads on all cores, but the log replays on one, because each command may depend on the one before. More frequent
// snapshots would shorten that replay, but would slow down imports, moves and bulk writes.
type snapshots struct {
	opts    *Options
	machine *machine
	out     *outbox
	index   paxos.ReplicaID

	newest   SnapshotInfo  // durable
	taking   *SnapshotTask // being written; nil: none
	wanted   bool          // take a snapshot, whatever the size of the log
	failedAt time.Duration // time of the last failed write
	pause    time.Duration // before the next write; 0: the last one has succeeded

	restartCost             // beyond the newest requested snapshot
	saving      restartCost // the part that taking removes; it counts again if the write fails

	data         int64          // size of the state in the newest snapshot
	written      int64          // total bytes appended to the log
	activeAt     time.Duration  // time of the last record
	unapplied    []appendedSlot // the entries in logBytes that are not applied, in the order of the log
	coveredBytes int64          // the part of logBytes in entries that the loaded snapshot covers

	// pinned counts the bytes of the log that the newest snapshot covers, but that share a segment with a later entry.
	pinned int64
}

// restartCost is what a restart has to do after it has loaded a snapshot.
type restartCost struct {
	logBytes int64 // size of the records to read
	work     int64 // of the machine on their entries
}

// asBytes returns the larger of the two costs, in bytes of the log.
func (c restartCost) asBytes() int64 { return max(c.logBytes, c.work/workPerByte) }

// appendedSlot is the size of an entry in the log.
type appendedSlot struct {
	slot  paxos.Slot
	bytes int64
}

// appended counts a record of the log.
func (s *snapshots) appended(rec Record) {
	bytes := recordCost(rec)
	s.logBytes += bytes
	if rec.Kind == RecordState {
		return
	}
	if rec.Slot <= s.newest.Slot {
		s.coveredBytes += bytes
	} else {
		s.unapplied = append(s.unapplied, appendedSlot{slot: rec.Slot, bytes: bytes})
	}
}

// applied forgets the entries up to a slot, because a snapshot would now cover
// them.
func (s *snapshots) applied(through paxos.Slot) {
	n := 0
	for n < len(s.unapplied) && s.unapplied[n].slot <= through {
		n++
	}
	s.unapplied = s.unapplied[n:]
}

// covered records that a snapshot covers all applied entries. From now on only
// later entries count.
func (s *snapshots) covered(data int64) {
	s.restartCost = restartCost{}
	s.data = data
	s.pinned = 0
	for _, e := range s.unapplied {
		s.logBytes += e.bytes
	}
}

const (
	// The pause after a failed write of a snapshot doubles from firstSnapshotRetry to snapshotRetry. Another member may wait for it.
	firstSnapshotRetry, snapshotRetry = time.Second, 10 * time.Second
	// idleWindow is the multiple of IdleTime after which most applied entries leave the memory.
	idleWindow = 6
	// workPerByte is the work that counts like a byte of the log. It is about ten times the
	// work to write a byte of a snapshot. The default of SnapshotMinBytes equals a second.
	workPerByte = 32
	// idleMinBytes is a size of the log that is small compared to any data.
	idleMinBytes = 2 << 10
	// singleMinBytes replaces it at a single node. That is where people try history and undo, and the limits on the disks of a group do not apply.
	singleMinBytes = 1 << 20
	// idleWorkShare is the divisor of SnapshotMinBytes for the work that is small compared
	// to any restart.
	idleWorkShare = 8
	// leastGrowth is the multiple of SnapshotMinBytes by which the data may always grow without a snapshot.
	leastGrowth = 8
	// mostPinned is the usual size of a segment of the log.
	mostPinned = 3 << 20
)

// staggered raises a limit by a sixteenth for each place in a queue, so that the members do not all write at once.
func staggered(limit, place int64) int64 { return limit + limit/16*place }

// dueAt returns the size of the log at which a snapshot is due: the size of the snapshot plus a minimum.
func (s *snapshots) dueAt(leading bool) int64 {
	place := int64(s.index)
	if leading {
		place += paxos.MaxReplicas // after every other member
	}
	return staggered(s.machine.snapshotBytes()+s.opts.SnapshotMinBytes, place)
}

// pinnedLimit returns the size of the log that ends a transfer. A transfer takes its time for the value files too.
func (s *snapshots) pinnedLimit(leading bool) int64 {
	return maxPinnedLog * (s.dueAt(leading) + s.inFiles())
}

// inFiles returns the size of the values that a snapshot only names.
func (s *snapshots) inFiles() int64 { return max(s.machine.Bytes()-s.machine.snapshotBytes(), 0) }

// discountCovered takes the replayed entries that the loaded snapshot covers out of the size of the log, because
// another snapshot would not remove them.
func (s *snapshots) discountCovered() {
	s.logBytes -= s.coveredBytes
	s.coveredBytes = 0
}

// idleDue returns the size of the log above which an idle replica takes a
// snapshot. It is a quarter of the data. So a pause costs at most four times
// the bytes written before it, and the disk holds little more than the data.
func (s *snapshots) idleDue(single bool) int64 {
	least := int64(idleMinBytes)
	if single {
		least = singleMinBytes
	}
	return max(s.machine.Bytes()/4, min(s.opts.SnapshotMinBytes/4, least))
}

// urgent reports whether even a busy replica needs a snapshot.
func (s *snapshots) urgent(leading bool) bool {
	if s.wanted {
		return true
	}
	if s.asBytes() < s.opts.SnapshotMinBytes { // each round asks, and the size of the state is a sum of many parts
		return false
	}
	return s.asBytes() >= s.dueAt(leading) || s.grown()
}

// grown reports whether the data has grown by a third since the last snapshot. A log of new keys never
// outgrows the data, but it replays several times slower than a snapshot loads.
func (s *snapshots) grown() bool {
	due := staggered(max(s.data/3, leastGrowth*s.opts.SnapshotMinBytes), int64(s.index))
	return s.logBytes >= due && s.machine.snapshotBytes()-s.data >= due
}

// worthAfterSpill reports whether a snapshot should follow the spill that has just ended. It has hardly any values then. And the
// log costs a restart three times its size, because the replay reads old values, and repeats the spill.
func (s *snapshots) worthAfterSpill() bool {
	return 3*s.logBytes >= s.dueAt(false)
}

// worthWhenIdle reports whether the replica is idle, and a snapshot is worth its cost then.
func (s *snapshots) worthWhenIdle(now time.Duration, single bool) bool {
	if now < s.activeAt+s.opts.IdleTime {
		return false
	}
	freesDisk := s.logBytes+s.pinned > s.idleDue(single)
	speedsRestart := s.work/workPerByte > max(s.idleDue(single), s.opts.SnapshotMinBytes/idleWorkShare)
	return freesDisk || speedsRestart
}

// mayBegin reports whether no write is under way or has just failed, and a snapshot would cover something new.
func (s *snapshots) mayBegin(now time.Duration, applied paxos.Slot) bool {
	pausing := s.pause != 0 && now < s.failedAt+s.pause
	return s.taking == nil && !pausing && applied > s.newest.Slot
}

// begin requests the write of the present state.
func (s *snapshots) begin(task *SnapshotTask) {
	s.wanted = false
	s.taking = task
	before := s.restartCost
	s.covered(s.machine.snapshotBytes())
	s.saving = restartCost{logBytes: before.logBytes - s.logBytes, work: before.work}
	if len(s.unapplied) > 0 {
		s.pinned = min(s.saving.logBytes, mostPinned)
	}
	s.out.Snapshot = task
	s.out.Roll = true
}

// saved takes the outcome of that write. After an error the log counts again.
func (s *snapshots) saved(now time.Duration, info SnapshotInfo, err error) {
	task := s.taking
	s.taking = nil
	if err != nil {
		s.failedAt = now
		s.pause = min(max(2*s.pause, firstSnapshotRetry), snapshotRetry)
		s.logBytes += s.saving.logBytes
		s.work += s.saving.work
		s.out.warn("snapshot could not be written", "slot", task.Header.Slot, "error", err.Error())
		return
	}
	s.pause = 0
	if info.Slot != task.Header.Slot {
		panic(fmt.Sprintf("replica %d: snapshot of slot %d saved, slot %d was asked for", s.index, info.Slot, task.Header.Slot))
	}
	if info.Slot > s.newest.Slot { // a received snapshot may cover more
		s.newest = info
		s.out.event("snapshot taken", "slot", info.Slot, "bytes", info.Size)
	}
}

// maySnapshot reports whether a snapshot can begin now, and would cover something new.
func (r *Replica) maySnapshot() bool {
	if r.healing.active {
		return false // the repair writes its own
	}
	if !r.snapshots.mayBegin(r.now.Mono, r.core.Applied()) {
		return false
	}
	replacingState := r.download.Active() || r.digests.reload != nil
	return !replacingState && r.exec.whole()
}

// yieldToSnapshot ends the turn after a slot if a snapshot is urgent. Under a backlog every
// turn might otherwise end within a slot, where no snapshot can begin. The turn of applyAll
// has no limit, and goes on.
func (r *Replica) yieldToSnapshot() {
	if r.exec.left <= r.opts.TurnWork && r.maySnapshot() && r.snapshots.urgent(r.leading) {
		r.exec.left = 0
	}
}

// considerSnapshot requests a snapshot if one is due.
func (r *Replica) considerSnapshot() {
	s := &r.snapshots
	s.applied(r.core.Applied())
	r.deletionHolds.consider(r.time(), s.newest.Slot)
	if r.now.Mono >= s.activeAt+idleWindow*r.opts.IdleTime {
		r.core.ShrinkWindow()
	}
	spilled := r.values.spills.Ended()
	if !r.maySnapshot() {
		return
	}
	if spilled && s.worthAfterSpill() {
		s.wanted = true
	}
	if !r.snapshotDue() {
		return
	}
	if ready := r.values.spills.PrepareSnapshot(); !ready {
		s.wanted = s.urgent(r.leading)
		return
	}
	r.beginSnapshot()
}

// snapshotDue reports whether a snapshot is urgent, or a good use of idle time.
func (r *Replica) snapshotDue() bool {
	if r.snapshots.urgent(r.leading) {
		return true
	}
	return r.snapshots.worthWhenIdle(r.now.Mono, r.Members().All().Size() == 1) && !r.deletionHolds.shrinking(r.time())
}

// beginSnapshot requests a snapshot of the present state, and a new segment of the log.
func (r *Replica) beginSnapshot() {
	r.values.beginSnapshot()
	h := r.core.HardState()
	keepsLogForOthers := r.levels.group >= release.Standings && r.others() != 0 && r.keptLog.copyMayNotFit(r.now.Mono, r.Members().Voters)
	if keepsLogForOthers {
		h.LogStart = r.core.LogStart()
	}
	// The new segment begins with this state. If the snapshot disappears, the
	// commit index shows that the log is incomplete.
	r.record(Record{Kind: RecordState, Payload: paxos.AppendHardState(nil, h)})
	r.commitKept = h.Commit
	r.snapshots.begin(r.snapshotTask())
}

// TakeSnapshot requests a snapshot whatever the size of the log. It returns
// false if one is already under way. It does nothing if the newest snapshot
// covers all executed commands.
func (r *Replica) TakeSnapshot() bool {
	s := &r.snapshots
	if s.taking != nil || s.wanted {
		return false
	}
	s.wanted = r.core != nil && r.begun() > s.newest.Slot
	return true
}

// Saving reports whether a snapshot is being written.
func (r *Replica) Saving() bool { return r.snapshots.taking != nil }

// SnapshotSaved answers the Snapshot of an Output. After an error nothing has
// changed, and the replica tries again later.
func (r *Replica) SnapshotSaved(info SnapshotInfo, err error) {
	r.snapshots.saved(r.now.Mono, info, err)
	r.values.spills.SnapshotEnded(err == nil)
	if err == nil {
		r.dropCovered()
	}
}

// dropCovered drops the log and the snapshots that the newest snapshot covers.
// For a running transfer or a hold it keeps the file, and the log above its slot.
func (r *Replica) dropCovered() {
	oldestSnapshot := r.transfers.LowestSlot(r.snapshots.newest.Slot)
	r.out.DropSnapshots = r.values.kept.lower(oldestSnapshot, r.values.keepsForPeer())
	through := r.keptLog.lower(r.now.Mono, oldestSnapshot, r.core, r.others())
	if through >= r.core.LogStart() {
		r.core.Truncated(through)
	}
	// After an install the core already starts at the snapshot, but the disk
	// still has the earlier files.
	r.out.DropLog = through
	if holds := r.deletionHolds.holds; len(holds) > 0 {
		r.out.DropLog = min(through, holds[0].Slot)
	}
	r.deletionHolds.log.drop(r.out.DropLog)
}
