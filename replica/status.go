package replica

import (
	"fmt"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Status describes a replica for an operator.
type Status struct {
	Identity  Identity
	Role      string
	Leader    paxos.ReplicaID
	HasLeader bool
	Ballot    paxos.Ballot // promised
	Commit    paxos.Slot
	Applied   paxos.Slot
	Begun     paxos.Slot // Applied, or the next slot if a part of it is applied
	Last      paxos.Slot // highest accepted
	LogStart  paxos.Slot
	LogTime   int64 // ns
	WallTime  int64 // ns since the Unix epoch, at the same moment
	LogBytes  int64 // appended since the newest snapshot
	Snapshot  SnapshotInfo
	Saving    bool // a new snapshot is requested or being written
	// SavingFailed means that the last snapshot could not be written. The
	// replica tries again.
	SavingFailed bool
	Memory       int64 // logical size of the state in bytes; see StateMachine
	MemoryLimit  int64 // limit on Memory; 0: none
	RoomByFlags  int64 // largest state by the members' --max-memory alone; 0: not known
	Queued       int   // commands without a slot
	Undecided    int   // slots that this replica has proposed and not applied
	// Receiving is the snapshot that arrives from the member CopySource, if any. Received counts its bytes so far.
	Receiving      SnapshotInfo
	Received       int64
	CopySource     paxos.ReplicaID
	CopyThroughput int64 // bytes per second, lately
	// CopyError is the last error of such a copy, unless the member has made progress since.
	CopyError error
	// Permit names the one member that may give up its data.
	Permit paxos.Permit
	// DiskError says why the disk takes no writes: it hangs, or a probe has failed.
	DiskError error
	// Membership is the newest known one. The lists by index have an element for each free place
	// below the highest member, too.
	Membership *paxos.Membership
	// Members has a leader's view of each member, by index. It is empty on
	// other replicas.
	Members []MemberStatus
	// Disks has the known state of every member's disk, by index.
	Disks []DiskStatus

	Levels Levels
	// StateDiffers means that the members' states differ, or that this member's
	// state is being replaced.
	StateDiffers bool

	Values cold.Status // on disk

	// Holds keep the files from before mass deletions, each for about UndoTime. Nobody may change them.
	Holds    []Hold
	UndoTime time.Duration

	// Lease is this member's read lease, or zero.
	Lease paxos.ReadLease

	// Counters since the process started.
	Reads         ReadCounts
	Elections     uint64 // elections begun by this replica
	LeaderChanges uint64 // number of times that this replica has seen a new leader
}

// DiskStatus is the known state of a member's disk.
type DiskStatus struct {
	// Votes means that the disk is whole and its member was heard recently, or
	// is this replica. A follower does not hear the other followers.
	Votes bool
	// Lost means that the member has lost its disk, by its last message, and is
	// not readmitted yet.
	Lost    bool
	Heard   bool          // since this process started
	Silence time.Duration // since the last message, if Heard
	Epoch   uint64        // newest known
	Boot    uint64        // newest known; 0: none
	// Contradiction says what the member has done if this replica ignores it, such as "accepted slot 9 ...".
	Contradiction string
}

// MemberStatus is a leader's view of a member.
type MemberStatus struct {
	Match   paxos.Slot    // last accepted slot
	Silence time.Duration // since the last answer
	Held    paxos.Slot    // last received slot, also of a member that does not vote
	Current bool          // it votes and has caught up
	// Sending is the size of a snapshot on its way to the member, or 0. Sent counts its bytes so far.
	Sending, Sent  int64
	CopySource     paxos.ReplicaID
	CopyThroughput int64 // bytes per second, lately
	// Behind means that it copies a snapshot, lacks a slot of ten seconds ago, or lacks any chosen one while it gets no entries for its low disk.
	// Stalled means that its disk takes no writes.
	Behind, Stalled bool
	// CopyProblem says why this leader has given up several copies in a row.
	CopyProblem string
	// AsksForPermit means that it needs to give up data.
	AsksForPermit bool
	// Damaged means that it has recently reported damage, or lacks a part of the state.
	Damaged bool
}

// Status describes the replica.
func (r *Replica) Status() Status {
	s := Status{
		Identity: r.id, Role: "forming", LogTime: r.clock.Applied(), WallTime: r.clock.Applied() + r.clock.Offset(), LogBytes: r.snapshots.logBytes, Snapshot: r.snapshots.newest,
		Membership: r.Members(), Disks: r.disks(), Levels: r.Levels(), StateDiffers: r.StateDiffers(), Elections: r.elections, LeaderChanges: r.leaderChanges,
		Reads: r.reads.leased.counts, Holds: r.deletionHolds.holds, UndoTime: r.opts.UndoTime,
		Saving: r.snapshots.taking != nil || r.snapshots.wanted || r.healing.active, SavingFailed: r.snapshots.pause != 0,
	}
	s.Memory, s.MemoryLimit = r.Memory()
	s.RoomByFlags = r.memory.roomByFlags(s.Membership.Voters, &r.optionReports)
	s.CopyError = r.download.Err()
	s.DiskError = r.disk.fault(r.now.Mono)
	if r.unreadable.active() {
		s.DiskError = r.unreadable.cause
	}
	s.Values = r.values.status(r.exec.abandoned || r.digests.lacksValue())
	in := r.download.Progress(r.now.Mono)
	s.Receiving, s.Received = SnapshotInfo(in.Snapshot), in.Bytes
	s.CopySource, s.CopyThroughput = in.Source, in.Throughput
	if r.HasLostDisk() {
		s.Role = "recovering"
	}
	joining := s.Membership.Joining.Has(r.id.Index)
	if joining {
		s.Role = "joining"
	}
	if r.core == nil {
		slot := r.snapshots.newest.Slot // of a restore
		s.Commit = slot
		s.Applied = slot
		s.Begun = slot
		s.Last = slot
		return s
	}
	if !r.core.Recovering() && !joining {
		s.Role = r.core.Role().String()
	}
	s.Leader, s.HasLeader = r.core.LeaderID()
	s.Ballot, s.Commit, s.Applied = r.core.Promised(), r.core.Commit(), r.core.Applied()
	s.Begun, s.Last, s.LogStart = r.begun(), r.core.Last(), r.core.LogStart()
	s.Permit = r.core.Permit()
	s.Values.AcceptsBacklog = r.core.AcceptsBacklog()
	s.Queued, s.Undecided = countCommands(r.proposals.queue), len(r.proposals.waiting)
	if l, ok := r.core.ReadLease(); ok {
		s.Lease = l
	}
	if r.leading {
		s.Members = r.memberStatuses()
	}
	return s
}

// memberStatuses returns a leader's view of each member.
func (r *Replica) memberStatuses() []MemberStatus {
	all, current := r.Members().All(), r.core.Current()
	out := make([]MemberStatus, all.Span())
	for id := range all.All() {
		match, heard := r.core.Match(id)
		out[id] = MemberStatus{Match: match, Silence: r.now.Mono - heard, Held: r.core.Held(id), Current: current.Has(id)}
		leftOut := r.core.Spares(id) && r.core.Held(id) < r.core.Commit()
		p := r.transfers.Progress(r.now.Mono, id)
		out[id].Behind = id != r.id.Index && (leftOut || p.Snapshot.Size > 0 || r.appliedHistory.lacks(r.core, id))
		standing := r.diskReports.recent(r.now.Mono, id)
		out[id].Stalled = standing.Stalled
		out[id].AsksForPermit = standing.Ask != 0
		out[id].Damaged = r.diskReports.unsound(r.now.Mono, id)
		if out[id].Behind {
			out[id].CopyProblem = r.transfers.Problem(id)
		}
		out[id].Sending, out[id].Sent = p.Snapshot.Size, p.Bytes
		out[id].CopySource, out[id].CopyThroughput = p.Source, p.Throughput
	}
	return out
}

// disks returns the known state of every member's disk.
func (r *Replica) disks() []DiskStatus {
	out := make([]DiskStatus, r.Members().All().With(r.id.Index).Span())
	for i, seen := range r.sightings()[:len(out)] {
		d := DiskStatus{
			Votes: seen.state == intact, Lost: seen.state == recovering, Heard: seen.at != 0, Silence: r.now.Mono - seen.at,
			Boot: r.rollbackDetector.memory[i].Boot,
		}
		if r.core != nil {
			d.Epoch = r.core.Incarnations()[i].Epoch
			d.Contradiction = r.contradictions.of(paxos.ReplicaID(i), r.core.Incarnations())
		}
		if i == int(r.id.Index) {
			d.Epoch, d.Boot = r.id.Incarnation.Epoch, r.id.Boot
		}
		out[i] = d
	}
	return out
}

// Leader returns the leader, if it is known, and whether this replica leads.
func (r *Replica) Leader() (id paxos.ReplicaID, known, leading bool) {
	return r.leader, r.hasLeader, r.leading
}

// Commit returns the highest slot that this replica knows as chosen.
func (r *Replica) Commit() paxos.Slot {
	if r.core == nil {
		return 0
	}
	return r.core.Commit()
}

// Applied returns the highest slot that this replica has applied.
func (r *Replica) Applied() paxos.Slot {
	if r.core == nil {
		return 0
	}
	return r.core.Applied()
}

// Ready reports whether the replica can serve: it votes, and leads or follows a
// leader. If not, why is the reason in words.
func (r *Replica) Ready() (ok bool, why string) {
	switch m := r.Members(); {
	case r.unreadable.active():
		return false, r.unreadable.why()
	case r.form.wrong != "":
		return false, r.form.wrong
	case r.disk.fault(r.now.Mono) != nil:
		return false, "the disk of this member takes no writes: " + r.disk.fault(r.now.Mono).Error()
	case r.id.Phase == PhaseRecovering && !r.hasLeader && m.Number == 0 && r.id.Shared:
		return false, "this member waits for its group, which has not reached it yet: the others must be able to connect to its address"
	case r.id.isNewIn(m) && r.hasLeader && r.id.Phase == PhaseRecovering:
		return false, fmt.Sprintf("this member is new and catches up: slot %d of %d; it does not count yet", r.core.Applied(), max(r.core.Commit(), r.applyLag.leaderCommit))
	case m.Joining.Has(r.id.Index) && r.hasLeader:
		return false, "this member is new and has caught up; it counts when the leader has changed the members"
	case r.id.isNewIn(m) && r.core == nil:
		return false, "this member is new and waits for a group with a leader: " + r.missing()
	case r.core == nil && !r.HasLostDisk():
		return false, r.form.whyUnformed(r.sightings().census(m.Voters))
	case r.core == nil:
		return false, "this member lost its disk and waits for a group with a leader: " + r.missing()
	case !r.hasLeader && m.Voters == paxos.Only(r.id.Index) && r.now.Mono < r.group.startedAt+r.oldCopy.listen:
		return false, "this node has just started, and listens for members that its group may have gained"
	case !r.hasLeader:
		return false, "no leader: " + r.sightings().census(m.Voters).whyNoLeader(m.Voters) + "; " + r.missing()
	case r.values.lost != nil:
		return false, "the log needs a value that no member has: this member repairs its other values, and then exits"
	case r.digests.discardedValues():
		return false, "this member has deleted its value files to make room: it keeps its log and its vote, and copies the data"
	case r.digests.lacksValue():
		return false, "this member needs a damaged value that the others have changed: it loads the state from the leader"
	case r.values.incomplete():
		return false, "this member builds its search indexes, and gets their damaged documents from the others"
	case r.values.troubled || r.values.stop.pending(r.core.Applied()):
		return false, "the log of this member needs a damaged value: it asks the other members for a copy"
	case r.digests.reload != nil:
		return false, "the state of this member differs from that of the majority: it loads the state from the leader"
	case r.id.Phase == PhaseRecovering:
		return false, fmt.Sprintf("this member lost its disk and is recovering: slot %d of %d; it does not vote yet", r.core.Applied(), r.core.Commit())
	case r.Founding():
		return false, r.levels.foundingWhy(r.others())
	case r.levels.mustRise():
		return false, r.belowFloorWhy()
	}
	return true, ""
}

// Unapplied returns the commands that this member has accepted and not applied, such as the last ones before its start.
func (r *Replica) Unapplied() (commands [][]byte) {
	for s := r.core.Applied() + 1; s <= r.core.Last(); s++ {
		if e, _ := r.core.Entry(s); e.Kind == paxos.KindBatch {
			b, _ := ReadBatch(e.Value) // the acceptor has checked it
			commands = append(commands, b.Commands...)
		}
	}
	return commands
}
