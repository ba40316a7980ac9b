package replica

import (
	"time"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Time is a reading of the driver's clocks.
type Time struct {
	Mono time.Duration // monotonic, from any origin
	Wall int64         // ns since the Unix epoch
}

// Token identifies a request for the driver. The Reply returns it.
type Token any

// Output is the work that a Replica requests, in the order of the fields. A
// driver may crash at any point without harm.
type Output struct {
	// Records must be appended to the log as one batch. Once the log holds them
	// durably, the driver calls LogDurable(Sync).
	Records []Record
	// Sync is the number of the newest batch of records, of this Output or an
	// earlier one.
	Sync uint64

	Messages  []paxos.Envelope // may leave now
	AfterSync []paxos.Envelope // may leave once sync number Sync is durable

	Replies []Reply

	// Decided are the batches that this replica had proposed and has now
	// applied.
	Decided []Decided

	// Identity must be stored durably in IDENTITY. If it has a State, the
	// driver first creates a new log that begins with this state.
	// IdentityStored answers.
	Identity *NewIdentity

	// Peers, if not nil, must replace the content of PEERS durably. PeersStored
	// answers.
	Peers []byte

	// LogReads request chosen entries from the log. LogRead answers each of
	// them.
	LogReads []paxos.LogRead

	// Holds, if not nil, must replace the stored holds durably, before this or a
	// later Snapshot is written. [Replica.RestoreHolds] takes them after a restart.
	Holds *[]Hold

	// Roll requests a new segment, so that the old ones can be dropped.
	Roll bool
	// Snapshot requests a snapshot file. SnapshotSaved answers.
	Snapshot *SnapshotTask
	// SnapshotReads request pieces of a snapshot file. SnapshotRead answers
	// each of them.
	SnapshotReads []SnapshotReadTask
	// SnapshotWrite requests the write of a piece of a received snapshot. When
	// the snapshot is complete, the driver verifies it, and SnapshotVerified answers.
	// Otherwise SnapshotWritten does.
	SnapshotWrite *SnapshotWriteTask
	// SnapshotLoad requests the state in the verified snapshot. SnapshotWritten answers.
	SnapshotLoad *SnapshotInfo
	// DropLog, if not zero, is the slot up to which the log is no longer
	// needed.
	DropLog paxos.Slot
	// DropSnapshots, if not zero, is the slot below which snapshots are no
	// longer needed, unless a stored hold names them.
	DropSnapshots paxos.Slot

	// Fetches are short jobs on value files, which should run in parallel. Spill is a long one, or nil. JobDone answers each.
	Fetches []cold.Job
	Spill   cold.Job

	// Heal requests new files in place of all others, after [Replica.FilesDamaged]. Healed answers.
	Heal *HealTask

	// UnsoundSnapshot, if not zero, is the slot of a snapshot that names a damaged value file. The driver treats it as a damaged file.
	UnsoundSnapshot paxos.Slot

	// ProbeDisk requests a small write and its fsync, which must not wait behind other work. DiskProbed answers.
	ProbeDisk bool

	// Verify, if not zero, requests a scrub of all files that begins after this Output. FilesVerified answers with this number.
	Verify uint64

	// DiscardQuarantine requests the removal of the remains of lost disks and damaged files. The group has permitted that.
	DiscardQuarantine bool

	// DiscardValues, if not nil, is the newest snapshot, or zero without one. The driver must end the replica, record durably that this
	// snapshot has no values, and start the replica again. Until a newer snapshot is there, each start has
	// [Config.ValuesDiscarded], and removes the value files that no unfinished copy needs.
	DiscardValues *SnapshotInfo

	// QuarantinedSnapshot, if not nil, asks a member that has lost its disk for an intact snapshot of its group with one of these slots.
	// If its quarantine has one, the driver stores that like a received one, and restarts the replica.
	QuarantinedSnapshot *cold.Slots

	// Lost, if not empty, is the reason why this replica's disk is not the one
	// with which it last voted. The driver must quarantine the directory and
	// restart the replica as one that has lost its disk.
	Lost string

	// Forked, if not empty, is the reason why this replica is an old copy of a single node. It may have
	// writes that its group lacks. The process must end, and the directory must stay as it is.
	Forked string

	// Retired, if not empty, says that the group has removed this member, or given its place to
	// another machine. The process must end.
	Retired string

	// Outdated, if not nil, means that the group has chosen an entry that only
	// another release can read, that a SnapshotLoad has failed, or that the log needs a lost value. The process must end, and
	// its files stay as they are. It is also the end of a replica with [Config.Unreadable].
	Outdated error

	// Events are for the operator's log, one line each.
	Events []Event

	// More means that commands or queries wait for the next turn. The driver
	// should pass its pending inputs and call Output again without waiting.
	More bool
}

// RecordKind is the kind of a log record. On disk, in the frame's type.
type RecordKind uint8

// The kinds of records.
const (
	// RecordState is a hard state. The log repeats the newest one at the head
	// of every segment.
	RecordState RecordKind = 1
	// RecordEntry is an accepted entry.
	RecordEntry RecordKind = 2
	// RecordUnread stands for a part of the log that the driver keeps, but does not replay. All its entries are below
	// the slot of the snapshot. It precedes the other records of a replay, and is never on disk.
	RecordUnread RecordKind = 3
)

// Record is a record for the log.
type Record struct {
	Kind    RecordKind
	Slot    paxos.Slot // of an entry; zero for a state
	Payload []byte     // never changed
	// Head precedes the payload in the log. Only records of an Output have one.
	Head []byte
	// Unread is the size of the part for which a [RecordUnread] stands. Slot is that of its first entry, or zero.
	Unread int64
}

// Joined returns the record as the log returns it, with the head in the
// payload.
func (r Record) Joined() Record {
	if len(r.Head) > 0 {
		r.Head, r.Payload = nil, append(r.Head[:len(r.Head):len(r.Head)], r.Payload...)
	}
	return r
}

// Outcome is the result of a request.
type Outcome uint8

// The outcomes.
const (
	// Done means that the request was executed. The reply is in Data.
	Done Outcome = iota + 1
	// NotLeader means that the request was not executed, and never will be. The
	// leader may serve it.
	NotLeader
	// Overloaded means that the request was not executed, and never will be.
	// This replica has too much work.
	Overloaded
	// Unknown means that the request may have been executed, may yet be, or may
	// never be.
	Unknown
	// Deferred means that a query was not executed, because the replies of
	// earlier queries have used up the allowance. See [Replica.ReadWithin].
	Deferred
	// NoLeader means that the request was not executed, and never will be. No
	// leader has taken it in time.
	NoLeader
	// Blocked means that a [Wait] has reached the leader and found nothing. Its
	// final outcome follows.
	Blocked
	// Declined means that a query has had no effect, and needs the log. See [Allowance.Tentative].
	Declined
)

// Reply answers a request.
type Reply struct {
	Token   Token
	Outcome Outcome
	Data    []byte     // reply of the state machine; never changed
	Slot    paxos.Slot // slot in the log of a command that is Done
}

// Decided is a batch of this replica that was chosen and applied.
type Decided struct {
	Proposed time.Duration // time of the proposal, by Time.Mono
	Commands int
	Bytes    int // total size of the commands
}

// NewIdentity is the identity of a replica that becomes a member, or that has
// found the group in which it recovers.
type NewIdentity struct {
	Identity Identity
	State    []byte // the first hard state of a new log; nil if there is one
}

// SnapshotInfo identifies a snapshot file.
type SnapshotInfo struct {
	Slot   paxos.Slot
	Digest [32]byte
	Size   int64 // bytes
}

// SnapshotHeader describes a snapshot, apart from its records.
type SnapshotHeader struct {
	Slot    paxos.Slot    // the snapshot covers the slots up to this one
	LogTime int64         // ns
	State   []byte        // hard state: ballot and epoch vector
	Level   release.Level // feature level of the group
	Digest  uint64        // running digest of the members' comparison; 0: not known
	// WallOffset is wall time minus log time at Slot, in ns.
	WallOffset int64
	// PeakDate is the highest date of a group whose clocks were set back since, and PeakOffset its WallOffset. Otherwise both are 0.
	PeakDate, PeakOffset int64
}

// SnapshotTask requests a snapshot.
type SnapshotTask struct {
	Header SnapshotHeader
	Image  Image
}

// SnapshotReadTask requests a piece of the snapshot of a slot.
type SnapshotReadTask struct {
	For    paxos.ReplicaID
	Slot   paxos.Slot
	Offset int64
	Limit  int // bytes
}

// SnapshotWriteTask has a piece of a snapshot from another member. Without Data
// it only asks for the position from which to continue.
type SnapshotWriteTask struct {
	Snapshot SnapshotInfo
	Offset   int64
	Data     []byte
	// Paced means that the replica spaces the pieces by the time of their writes. That time must then include the disk's.
	Paced bool
}

// LoadedSnapshot is a snapshot that is durable, verified and loaded.
type LoadedSnapshot struct {
	Header  SnapshotHeader
	Machine StateMachine
}

// Event is a notable event, for the operator's log.
type Event struct {
	Text  string
	Attrs []any // alternating keys and values, as log/slog takes them
	Warn  bool
	// Waiting marks the reason why the replica is not ready. A driver may know a better one.
	Waiting bool
}
