package replica

import (
	"errors"
	"time"

	"diskv/paxos"
)

// healing replaces the damaged files of a running member. Other members are no help to a single node, or against
// a job that deletes the same file on every machine. But the member's memory has all that its files should have. So it
// writes a snapshot of the applied state, and a new log with its hard state and all later entries. It has then
// forgotten nothing, and keeps its epoch.
//
// Meanwhile the member looks to the others like one with a slow fsync: it answers heartbeats, and gives no vote.
//
// Invariants:
//  1. while active, no sync counts as durable, and no message that depends on a sync leaves
//  2. while active, the driver gets no work on the old files
//  3. task and records together have every promise and every accepted entry
type healing struct {
	active  bool
	task    *HealTask // the attempt under way
	failed  bool      // the last attempt has failed
	retryAt time.Duration

	records  []Record        // logged since task was made
	logReads []paxos.LogRead // wait for the new log
}

// healRetry is the pause after a failed attempt.
const healRetry = 2 * time.Second

var errNothingToHealFrom = errors.New("the files may be damaged, and the member has no sound state to repair them from")

// HealTask has the content of a member's new files. The driver makes the snapshot durable first. Then it replaces the
// whole log in one step, so that a crash never leaves a part of the records.
type HealTask struct {
	Snapshot *SnapshotTask // nil if no slot is applied
	State    []byte        // the hard state with which the log begins
	Records  []Record
	// KeepOld asks to quarantine the sound old files too, because they can undo a mass deletion.
	KeepOld bool
}

// fence removes from an output all that needs sound files. The protocol repeats the dropped messages.
func (h *healing) fence(out *Output) {
	if h.task != nil {
		h.records = append(h.records, out.Records...)
	}
	h.logReads = append(h.logReads, out.LogReads...)
	out.Records = nil
	out.AfterSync = nil
	out.LogReads = nil
	out.SnapshotReads = nil
	out.Holds = nil
	out.Roll = false
	out.DropLog = 0
	out.DropSnapshots = 0
}

// FilesDamaged starts to replace the files of a member that has a log; see [Output.Heal]. The driver must drop the
// AfterSync messages that it still holds, and see to it that a restart detects the damage.
func (r *Replica) FilesDamaged() {
	r.healing.active = true
	r.core.Resync()
	r.updateRole()
}

// considerHealing requests the new files, once the state is that of a whole slot and no other snapshot is being written.
// It ends an Output, so the core has handed out all its entries.
func (r *Replica) considerHealing() {
	h := &r.healing
	h.fence(&r.out.Output)
	r.disk.rest(r.now.Mono)
	if h.task != nil || r.now.Mono < h.retryAt || !r.exec.whole() && !r.exec.abandoned || r.Saving() || r.download.Busy() {
		return
	}
	if r.digests.reload != nil {
		// The damage may be a failed read, and one outage may hit all members. So a new start judges the sealed files.
		r.outdated = &UnreadableError{Cause: errNothingToHealFrom}
		r.out.Outdated = r.outdated
		return
	}
	r.download.End()
	h.task = newHealTask(r.core)
	h.task.KeepOld = len(r.deletionHolds.holds) > 0
	if r.core.Applied() > 0 {
		h.task.Snapshot = r.snapshotTask()
	}
	r.snapshots.covered(r.machine.snapshotBytes()) // an attempt that fails is repeated
	r.out.Heal = h.task
}

// newHealTask describes the new log of a core.
func newHealTask(core *paxos.Core) *HealTask {
	applied := core.Applied()
	first := core.HardState()
	first.Commit = applied // a higher one is valid only behind its entries
	task := &HealTask{State: paxos.AppendHardState(nil, first)}
	for _, e := range core.Unapplied() {
		task.Records = append(task.Records, entryRecord(e, applied))
	}
	task.Records = append(task.Records, Record{Kind: RecordState, Payload: paxos.AppendHardState(nil, core.HardState())})
	return task
}

// Healed answers the Heal of an Output. Later records belong into the new log. After an error the replica stays
// without a vote, and tries again.
func (r *Replica) Healed(info SnapshotInfo, err error) {
	h := &r.healing
	if err != nil {
		*h = healing{active: true, failed: true, retryAt: r.now.Mono + healRetry, logReads: h.logReads}
		return
	}
	r.out.Records = append(h.records, r.out.Records...)
	r.out.LogReads = append(h.logReads, r.out.LogReads...)
	*h = healing{}
	r.core.Resync() // the new log reports this sync, and with it all earlier ones

	r.snapshots.newest = info
	r.core.Truncated(info.Slot) // the new log has no entries for absent members
	r.snapshots.wanted = r.snapshots.wanted && r.begun() > info.Slot
	r.deletionHolds.restart(info.Slot)
	r.transfersEnded(r.transfers.End(r.transfers.Receivers()))
	r.dropCovered()
}

// stranded reports whether the state exists only in memory, and this member knows of no newer one. A backup then
// takes it as it is, because no batch could prove the leadership.
func (r *Replica) stranded() bool {
	newest := !r.hasLeader || r.leading && r.core.Applied() == r.core.Commit()
	return r.healing.failed && newest && r.exec.whole() && !r.suspect()
}
