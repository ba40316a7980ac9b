package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica/internal/gather"
	"diskv/replica/internal/logclock"
	"diskv/replica/internal/sender"
	"diskv/replica/internal/transfer"
)

// Config configures a Replica.
type Config struct {
	Options
	Identity Identity
	// Machine has the state of the newest snapshot, or none.
	Machine StateMachine
	// Snapshot and Header describe the newest snapshot. They are zero if there
	// is none.
	Snapshot SnapshotInfo
	Header   SnapshotHeader
	// Peers is the content of the file PEERS, or empty if there is none.
	Peers []byte
	// AwaitInit keeps a member that was never in a group from forming one until
	// [Replica.Form] is called at some member.
	AwaitInit bool
	// ListenAtStart is the time for which the only voter waits before it leads. Its machine may have
	// been rolled back to a time before its group grew.
	ListenAtStart time.Duration
	// Joined is the time at which the member got its place, in ns since the Unix epoch; 0: a founder,
	// or not known.
	Joined int64
	// Addresses has the addresses of the members that form the group; see [Replica.SetAddresses].
	Addresses []string
	// StopReplayAt is the first slot that Replay leaves for the time after Start; 0: none. A driver sets it when an earlier
	// replay has failed in that slot for a damaged value, and the member has peers.
	StopReplayAt paxos.Slot
	// ValuesDiscarded means that the snapshot has given up its value files; see [Output.DiscardValues]. The replica drops the
	// state of Machine, takes the log without executing it, and asks for a newer snapshot.
	ValuesDiscarded bool
	// Unreadable is the error with which the disk has failed to give IDENTITY, the log or the snapshot. The replica then has no
	// data, only asks its group, and ends with an [*UnreadableError] in [Output.Outdated]. Its Identity may lack the nonce and the cluster.
	Unreadable error
	// Rand is the only source of random numbers.
	Rand *rand.Rand
}

// Replica is one member of a group. Its methods pass the driver's inputs to its parts and to the core, and
// so fix the order of all effects. The rules of each mechanism are in its part.
//
// Invariants:
//  1. the state machine has applied the slots up to core.Applied, except for exec.redo,
//     and at most a part of the next one
//  2. a slot in proposals.waiting was proposed by this replica, which has not applied it from its log
//  3. the replica requests a snapshot of slot s only when the machine is at s
type Replica struct {
	opts     Options
	id       Identity
	rand     *rand.Rand
	core     *paxos.Core // nil until the group has formed
	machine  machine
	now      Time
	workedAt time.Duration // of the last output that served requests

	// The way into a group, and its members.
	form             forming
	group            group
	recovery         recovery
	unreadable       unreadable
	waitLog          waitLog
	diskStates       diskStates
	rollbackDetector rollbackDetector
	oldCopy          oldCopy
	contradictions   contradictions

	// What the members tell each other beside the log.
	reports       reports
	optionReports optionReports
	diskReports   diskReports
	levels        levels
	memory        memory
	digests       digests
	clock         logclock.Clock
	leapSlot      paxos.Slot // of the last leap of log time that this member has proposed in its present term

	// The way of a request.
	applyLag        applyLag
	refusal         Outcome // of the pipeline that Submit has begun; 0: none
	sender          sender.Sender
	intake          intake
	proposals       proposals
	requestTimeouts requestTimeouts
	reads           reads
	exec            execution
	runner          runner
	writeThrottle   writeThrottle
	receipts        receipts

	// The state in files.
	diskBudget    diskBudget
	snapshots     snapshots
	transfers     transfer.Sender
	download      transfer.Receiver
	copyLimit     int64 // bytes per second
	keptLog       keptLog
	disk          diskWatch
	discardPermit discardPermit
	lowDisk       lowDisk
	deletionHolds deletionHolds
	healing       healing
	values        values
	captures      captures

	verification verification

	chores chores

	leading    bool // as of the last input
	leader     paxos.ReplicaID
	hasLeader  bool
	commitKept paxos.Slot // commit index in the log

	// For Status.
	campaign                 paxos.Ballot // of this replica's last election
	elections, leaderChanges uint64
	appliedHistory           appliedHistory

	out      outbox
	arena    arena
	outdated error // see Output.Outdated; if set, there is no other output
}

// New returns a replica with the state of its disk, before the replay of the
// log.
func New(cfg Config) (*Replica, error) {
	cfg.setDefaults()
	if cfg.Unreadable != nil {
		cfg.Identity = cfg.Identity.withoutData()
	}
	if err := cfg.Identity.valid(); err != nil {
		return nil, fmt.Errorf("identity: %w", err)
	}
	r := &Replica{
		opts: cfg.Options, id: cfg.Identity, rand: cfg.Rand, machine: resolve(cfg.Machine),
		oldCopy: oldCopy{listen: cfg.ListenAtStart, grown: cfg.Joined},
	}
	r.unreadable = unreadable{cause: cfg.Unreadable, cluster: r.id.Cluster, discardPermit: &r.discardPermit}
	r.connectParts()
	r.values.kept.oldest = cfg.Snapshot.Slot
	if cfg.ValuesDiscarded {
		r.awaitCopy(cfg.Snapshot.Slot)
	}
	r.values.stopReplay(cfg.StopReplayAt, cfg.Snapshot.Slot)
	r.snapshots.newest, r.snapshots.data, r.deletionHolds.gapless = cfg.Snapshot, r.machine.snapshotBytes(), cfg.Snapshot.Slot
	r.SetAddresses(cfg.Addresses)
	if err := r.rollbackDetector.restore(cfg.Peers); err != nil {
		return nil, err
	}
	if err := r.levels.set(max(cfg.Header.Level, release.Initial)); err != nil {
		return nil, err
	}
	r.levels.inherited = r.id.HasLog() && r.id.Release == release.Initial
	r.form.told[r.id.Index] = !cfg.AwaitInit
	if !r.id.HasData() {
		return r, nil
	}
	state, err := cfg.snapshotState()
	if err != nil {
		return nil, err
	}
	if r.id.Phase == PhaseRestored {
		r.form.restored = &restoredDisk{self: &r.id, header: cfg.Header, state: state}
		return r, nil
	}
	r.newCore(cfg.Header, state)
	return r, nil
}

// snapshotState returns the hard state in the header of the snapshot, if there is one.
func (cfg *Config) snapshotState() (paxos.HardState, error) {
	if cfg.Header.Slot != cfg.Snapshot.Slot {
		return paxos.HardState{}, fmt.Errorf("snapshot of slot %d has a header for slot %d", cfg.Snapshot.Slot, cfg.Header.Slot)
	}
	if cfg.Snapshot.Slot == 0 && cfg.Identity.Phase != PhaseRestored {
		return paxos.HardState{}, nil
	}
	h, err := paxos.DecodeHardState(cfg.Header.State)
	if err != nil {
		return h, fmt.Errorf("snapshot of slot %d: %w", cfg.Snapshot.Slot, err)
	}
	return h, nil
}

// connectParts gives each part what it may see beside its own fields. No part sees the replica.
func (r *Replica) connectParts() {
	r.out.self = &r.id
	r.proposals = newProposals(&r.out)
	r.proposals.gather = gather.Rule{Limit: r.opts.GatherTime, MinCrowd: r.opts.GatherClients}
	r.reads = newReads(&r.out)
	r.runner.turn = &r.exec
	r.diskBudget = diskBudget{opts: &r.opts, machine: &r.machine, logged: &r.snapshots.written}
	r.values.connect(&r.out, &r.runner, &r.reads.cold, &r.diskBudget)
	r.values.use(r.machine.values)
	r.rollbackDetector = rollbackDetector{self: &r.id, out: &r.out}
	r.snapshots = snapshots{opts: &r.opts, machine: &r.machine, out: &r.out, index: r.id.Index}
	r.deletionHolds = deletionHolds{opts: &r.opts, machine: &r.machine, out: &r.out, diskBudget: &r.diskBudget}
	r.transfers = transfer.NewSender(r.out.forTransfers())
	r.download = transfer.NewReceiver(r.out.forTransfers())
	r.keptLog = keptLog{snapshots: &r.snapshots, diskReports: &r.diskReports, ruler: &r.deletionHolds.log, diskBudget: &r.diskBudget, reports: &r.reports, transfers: &r.transfers}
	r.discardPermit = discardPermit{rand: r.rand, out: &r.out}
	r.verification = verification{out: &r.out}
	r.lowDisk = lowDisk{diskBudget: &r.diskBudget, reports: &r.reports, snapshots: &r.snapshots}
	r.memory = memory{machine: &r.machine, reports: &r.reports, level: &r.levels.group}
	r.levels = levels{opts: &r.opts, floor: r.opts.floor(), self: &r.id, clock: &r.clock, reports: &r.reports, out: &r.out}
	r.optionReports = optionReports{self: r.id.Index, resources: &r.reports.resources, out: &r.out}
	r.form = forming{self: &r.id, group: &r.group, rand: r.rand, out: &r.out}
	r.intake.self = r.id.Index
	r.sender = sender.New(sender.Config{
		Member: r.id.Index, PieceBytes: r.opts.PieceBytes, ProbeInterval: r.opts.probeInterval(), Rand: r.rand, Clients: &r.out,
	})
}

// newCore creates the core, behind a snapshot with its hard state. Both are zero without one.
func (r *Replica) newCore(snapshot SnapshotHeader, state paxos.HardState) {
	r.digests.chain = firstDigest
	r.core = paxos.New(paxos.Config{
		Cluster: r.id.Cluster, Group: r.id.Group, ID: r.id.Index, Size: r.id.Size, Incarnation: r.id.Incarnation,
		Recovering:      r.id.Phase == PhaseRecovering,
		Rand:            r.rand,
		ElectionTimeout: r.opts.ElectionTimeout, Heartbeat: r.opts.Heartbeat,
		IdleHeartbeat: r.opts.IdleHeartbeat, ReserveDelay: r.opts.ReserveDelay,
		Leases: r.machine.leasing != nil, LeaseTime: r.opts.LeaseTime, Process: r.id.BootID,
		WindowBytes: r.opts.WindowBytes, LeanAlone: true, MessageBytes: r.opts.MessageBytes, InflightBytes: r.opts.InflightBytes,
		CatchUpBytes: r.opts.CatchUpBytes,
	})
	if snapshot.Slot != 0 {
		r.core.RestoreSnapshot(snapshot.Slot, state)
		r.digests.chain = snapshot.Digest
		r.restoreClock(snapshot)
	}
}

// Replay takes the next record of the log. An error means that the log or the
// snapshot is not as this replica wrote it.
func (r *Replica) Replay(rec Record) error {
	if r.core == nil {
		return fmt.Errorf("a log, though the group has not formed")
	}
	r.snapshots.appended(rec)
	r.deletionHolds.log.add(rec)
	switch rec.Kind {
	case RecordUnread:
		r.keptLog.replayEntry(rec.Slot)
		return nil
	case RecordState:
		h, err := paxos.DecodeHardState(rec.Payload)
		if err != nil {
			return err
		}
		r.keptLog.replayState(&h)
		if err := r.core.RestoreHardState(h); err != nil {
			return err
		}
	case RecordEntry:
		e, err := ReadEntry(rec)
		if err != nil {
			return err
		}
		r.keptLog.replayEntry(e.Slot)
		if s, ok := lastStamp(e.Entry); ok {
			r.clock.Replay(s)
		}
		if e.Slot > r.core.Applied() {
			r.values.announce(e.Entry)
		}
		if err := r.core.RestoreEntry(e.Entry); err != nil {
			return err
		}
		if err := r.core.RestoreCommit(e.Commit); err != nil {
			return err
		}
	default:
		return fmt.Errorf("log record of unknown kind %d: start the release that wrote it", rec.Kind)
	}
	if err := r.applyAll(); err != nil {
		return err
	}
	r.snapshots.applied(r.core.Applied())
	return nil
}

// Start ends the replay and starts normal operation.
func (r *Replica) Start(now Time) {
	r.now = now
	r.snapshots.activeAt = now.Mono
	r.disk.rest(now.Mono)
	r.group.handled, r.group.startedAt = r.Members(), now.Mono
	r.runner.start(r.machine.pausing, r.opts.PauseWork, r.steps)
	r.values.fetcher.Now = now.Mono // the backlog may miss a value before the first tick
	r.values.start()
	if r.core != nil {
		r.commitKept = r.core.Commit()
		r.values.stop.start(r.commitKept)
		r.diskReports.kept = r.commitKept
		r.keptLog.start(r.core)
		r.campaign = r.core.Promised() // possibly of an election before the restart
		r.oldCopy.last, r.oldCopy.written = r.core.Last(), r.clock.Start(now.Mono, r.core.Promised())
		r.core.StartListening(now.Mono, r.oldCopy.listen)
		r.startPeers(paxos.Holding{Last: r.core.Last(), Promised: r.core.Promised()})
		r.checkRetirement()
		r.updateRole()
		return
	}
	r.unreadable.start(now.Mono)
	r.form.start()
	r.tickForming()
}

// LogDurable reports that the records of sync n, and of all syncs before it,
// are durable.
func (r *Replica) LogDurable(n uint64) {
	if r.healing.active {
		return
	}
	r.core.Durable(n)
	r.diskReports.synced(n)
	r.disk.durable(r.now.Mono, n)
	r.readmitAfter(n)
	r.updateRole()
}

// LogRead answers a LogRead of an Output. The entries are chosen, and
// consecutive from the requested slot on. There are none if the log does not
// hold them any more.
func (r *Replica) LogRead(to paxos.ReplicaID, entries []paxos.Entry) {
	r.core.LogRead(to, entries)
}

// TransferLeadership transfers the leadership to another member, if this replica leads
// and another member answers. It reports whether the transfer has begun.
func (r *Replica) TransferLeadership() bool {
	if r.core == nil {
		return false
	}
	return r.core.TransferLeadership()
}

// updateRole detects a change of the leadership or of the members, and reacts to it.
func (r *Replica) updateRole() {
	r.updateMembers()
	if b := r.core.Promised(); b != r.campaign && b.Replica == r.id.Index && b.Round != 0 {
		r.campaign = b
		r.elections++
	}
	id, ok := r.core.LeaderID()
	if ok != r.hasLeader || ok && id != r.leader {
		r.hasLeader, r.leader = ok, id
		r.chores.unsettle(r.now.Mono)
		if ok {
			r.leaderChanges++
			r.out.event("group has a leader", "leader", id, "ballot", r.core.Promised().String())
			if r.levels.belowFloor() {
				r.reports.sendAt = r.now.Mono // the leader waits for this member's level
			}
		} else {
			r.out.event("group has no leader")
		}
	}
	r.reads.setBallot(r.core.Promised(), r.leading)
	leading := r.core.Role() == paxos.Leader
	if leading == r.leading {
		return
	}
	r.leading = leading
	r.chores.unsettle(r.now.Mono)
	if leading {
		if down := r.clock.Lead(logclock.Reading(r.now), r.core.Promised()); down > 0 {
			r.out.event(EventWallClocks, "time", down.String())
		}
		r.reports.sendAt, r.group.ledAt = r.now.Mono, r.now.Mono
		// A new leader proposes one batch at once, even an empty one. It
		// decides each slot that only an earlier leader had used. The clients
		// of that leader then learn at once that nothing was executed.
		// Otherwise they would wait for the next write, or in vain. The first
		// round has no earlier leader, and a single member has no other.
		r.reads.lead(r.core.Promised().Round > 1 && r.shared())
		r.measurePace()
	} else {
		r.clock.StepDown(r.now.Mono, r.id.Index)
		r.leapSlot = 0
		r.intake.stepDown()
		r.proposals.stepDown()
		r.values.gate.reset(r.values.fetcher)
		r.reads.stepDown()
		r.captures.drop()
		r.transfersEnded(r.transfers.StepDown())
	}
}

// Output gives the state machine one turn, and returns the work for the driver
// that has come up since the last call.
func (r *Replica) Output() Output {
	if r.outdated != nil {
		return Output{Outdated: r.outdated}
	}
	if r.core == nil {
		r.takeIntake() // refuses the commands
		return r.out.take()
	}
	err := r.turn()
	if err == nil {
		err = r.considerValues()
	}
	switch {
	case err == nil:
	case errors.As(err, new(*cold.DamageError)):
		r.outdated = fmt.Errorf("the log needs a lost value: %w; restore a backup, or %s", err, remedyForLostValue(r.others()))
		return Output{Outdated: r.outdated}
	case errors.Is(err, release.ErrOther):
		r.outdated = err
		return Output{Outdated: err}
	default:
		// A chosen entry cannot be skipped. It was decoded once before its
		// proposal.
		panic(fmt.Sprintf("replica %d: %v", r.id.Index, err))
	}
	r.considerSnapshot()
	r.updateRole()
	if r.healing.active {
		r.considerHealing()
	}
	out := r.out.take()
	out.More = r.hasWork()
	if out.More || len(out.Records) > 0 || len(out.Replies) > 0 {
		r.workedAt = r.now.Mono
	}
	if cap(r.arena) > arenaBytes {
		r.arena = nil
	}
	return out
}

// turn lets the machine work, and passes the waiting requests to the core.
func (r *Replica) turn() error {
	r.exec.left = r.opts.TurnWork
	if r.logsFirst() {
		r.exec.left = 0
	}
	r.exec.rested = r.exec.left == 0
	r.answerReadIndexRequests()
	r.relay()
	r.takeIntake()
	if err := r.work(); err != nil {
		return err
	}
	r.takeIntake() // the dispatcher may have held the requests until this work
	r.measurePace()
	r.sendNotices()
	if !r.leading {
		r.reads.askLeader(r.now.Mono, r.opts.probeInterval(), r.core, r.rand)
	}
	if r.clock.Doubts() {
		r.reviewTime()
	}
	if !r.holdsRequests() {
		r.proposeQueue()
		if id, ok := r.reads.leader.confirmGathered(); ok {
			r.core.Read(id)
		}
	}
	for {
		if r.leading {
			r.core.Lend(r.lending())
		}
		r.takeReady(r.core.Ready())
		// The core may have confirmed queries, and these may need a time entry.
		// Nothing else changes the core here.
		if err := r.work(); err != nil {
			return err
		}
		if !r.proposeTime() {
			return nil
		}
	}
}

// holdsRequests reports whether the commands and reads of a leader must wait for its time or its level.
func (r *Replica) holdsRequests() bool { return r.clock.Doubts() || r.levels.belowFloor() }

// takeReady moves the requests of the core into the output.
func (r *Replica) takeReady(rd paxos.Ready) {
	if rd.MustSync {
		for i, e := range rd.Entries {
			// The last entry carries the commit index, which is valid once that
			// entry is in the log.
			commit := r.commitKept
			if i == len(rd.Entries)-1 && !rd.StateChanged {
				commit = rd.HardState.Commit
			}
			r.record(entryRecord(e, commit))
		}
		if rd.StateChanged {
			r.record(Record{Kind: RecordState, Payload: paxos.AppendHardState(nil, rd.HardState)})
		}
		r.commitKept = rd.HardState.Commit
		r.diskReports.logged(r.commitKept, rd.Sync)
		r.disk.logged(r.now.Mono, rd.Sync)
	}
	r.exec.recorded = r.core.Last()
	r.out.Sync = rd.Sync
	r.stampPromises(rd.Messages)
	r.stampPromises(rd.AfterSync)
	r.out.Messages = append(r.out.Messages, rd.Messages...)
	r.out.AfterSync = append(r.out.AfterSync, rd.AfterSync...)
	r.rollbackDetector.recordSent(rd.Messages)
	r.rollbackDetector.recordSent(rd.AfterSync)
	r.out.LogReads = append(r.out.LogReads, rd.LogReads...)
	for _, st := range rd.Reads {
		r.reads.endRound(st, r.time(), r.core.Commit())
	}
	if rd.Readmitted != nil {
		r.recovery.incarnation, r.recovery.sync = rd.Readmitted, rd.Sync
	}
	if rd.Lost != "" {
		r.oldCopy.reportLoss(rd.Lost, r.core.Members().Voters == paxos.Only(r.id.Index), &r.out)
	}
	for _, found := range rd.Contradictions {
		r.condemn(found)
	}
	for _, id := range rd.NeedSnapshot {
		r.startTransfer(id)
	}
}

func (r *Replica) record(rec Record) {
	r.snapshots.written += recordCost(rec)
	r.snapshots.appended(rec)
	r.deletionHolds.log.add(rec)
	r.snapshots.activeAt = r.now.Mono
	r.out.Records = append(r.out.Records, rec)
}

// Machine returns the state machine. The caller must only read it.
func (r *Replica) Machine() StateMachine { return r.machine.StateMachine }

// Identity returns the identity of this replica.
func (r *Replica) Identity() Identity { return r.id }
