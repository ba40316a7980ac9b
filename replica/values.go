package replica

import (
	"errors"
	"fmt"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica/internal/fetch"
	"diskv/replica/internal/spill"
)

// values is the part of a replica that deals with values on disk; package cold has the terms. It gives all reads and writes of value
// files to the driver's workers, and makes only those wait who need them:
//
//   - A query that misses a value is held, and runs again (reads_cold.go).
//   - An entry begins when its declared values and those of its upkeep are there. Until then the state is whole, and other queries go on.
//   - Any other miss pauses its command on the coroutine.
//
// A logged command can neither fail nor be skipped at one member. If its value is damaged here and changed elsewhere,
// the member therefore asks for a snapshot of the leader. It keeps its state until that has arrived, and goes on asking for the value.
// The snapshot may not fit on its disk, and a peer that was away may bring the value, or need one.
type values struct {
	machine    cold.Machine // nil if there is no state, or it has no values on disk
	fetcher    *fetch.Fetcher
	spills     *spill.Scheduler
	runner     *runner
	queries    *coldReads
	diskBudget *diskBudget

	ahead  fetch.Ahead
	ballot paxos.Ballot // of the entries that ahead has seen
	reader batchReader  // has the commands of one of them
	gate   gate
	claims valueClaims
	kept   keptSnapshots

	quarantined quarantinedState
	unsound     unsoundSnapshot

	upkeepReader batchReader // scratch memory

	needed, expected fetch.Claim   // by the paused command: now, and probably later
	missedAt         time.Duration // time of its last miss
	lost             error         // of a value that it needs, and that no member has
	outrun           error         // of a value that it needs, and that a member with a newer state no longer has
	rereadAt         time.Duration // end of its pause after a failure
	troubled         bool          // it is a logged step, and has failed to get a value
	chosenAtMiss     paxos.Slot    // the commit index at that failure
	stop             replayStop
	salvage          *fetch.Salvage // follows lost in a group; nil: not begun

	started   bool // the replay has ended
	wasActive bool // at some slot in this process
	outranked bool // a spill has failed at this follower, and a majority has more free disk space
	savedOn   bool // the newest snapshot has the setting
	stats     cold.Stats
	statsAt   time.Duration // time of the next look at them
	hung      bool          // a read, a repair or a spill makes no progress, so requests time out
	groupDown bool          // the log has long waited for a damaged value, here and at the leader, so requests fail at once
	tidyAt    time.Duration // last time without released files
	idleSince time.Duration // start of the last pause that spillWhenIdle has seen
	resignAt  time.Duration // earliest time of the next transfer of the leadership
	askSlotAt time.Duration // earliest time of the next request for an empty slot
}

// spilling is a state machine that can keep values on disk.
type spilling interface{ Values() cold.Machine }

const (
	// statsInterval is the time between two looks at the figures of the files.
	statsInterval = 50 * time.Millisecond
	// rereadPause is the time after which a logged step reads again, if the error of the disk may pass.
	rereadPause = 250 * time.Millisecond
	// rereadTime is the time for which it does so although a peer is ahead, because a snapshot costs far more.
	rereadTime = 2 * time.Second
	// outrunPause is the time between its attempts while the member waits for that snapshot.
	outrunPause = time.Second
	// releasedShare is the divisor of the files' size for the released ones that make a busy member take a snapshot.
	releasedShare = 8
	// idleReleasedShare is the same for an idle member.
	idleReleasedShare = 64
	// Few released files stay for releasedTime, and a second more for so many bytes of a snapshot. Nobody would
	// repair them, although a restart or a transfer of the newest snapshot still needs them.
	releasedTime, snapshotPerSecond = time.Minute, 1 << 20
)

func (v *values) connect(out *outbox, n *runner, queries *coldReads, a *diskBudget) {
	v.fetcher = fetch.New(fetch.Outbox{Run: func(j cold.Job) { out.Fetches = append(out.Fetches, j) }, Send: out.send, Warn: out.warn})
	v.spills = spill.New(v.fetcher, func(j cold.Job) { out.Spill = j }, out.warn)
	v.runner = n
	v.queries = queries
	v.diskBudget = a
	queries.fetcher = v.fetcher
	queries.runner = n
}

// use replaces the machine, which may be nil. No command may be paused, and no query held.
func (v *values) use(m cold.Machine) {
	v.ahead.Reset(v.fetcher)
	v.gate.reset(v.fetcher)
	v.claims.reset(v.fetcher)
	v.endCommand()
	if v.salvage != nil {
		v.salvage.Close()
		v.salvage = nil
	}
	v.spills.Use(m)
	v.fetcher.Use(m)
	if m != nil {
		v.fetcher.Rerun = m.Rerun(logOf)
	}
	v.machine = m
	v.lost = nil
	v.outrun = nil
	v.rereadAt = 0
	v.stats = cold.Stats{}
	v.savedOn = m != nil && m.Stats().On
}

// start ends the replay, in which the machine reads for itself. It goes on doing so if it cannot pause.
func (v *values) start() {
	v.started = true
	if v.machine != nil && v.runner.next != nil {
		v.machine.OnMiss(v.await)
	}
}

func (v *values) active() bool { return v.machine != nil && v.machine.Active() }

// await implements [cold.Await].
func (v *values) await(fetches []*cold.Fetch, logged bool) error {
	if !logged && !v.queries.mustPause(fetches[0]) {
		return v.queries.miss(fetches)
	}
	if v.needed.Bytes()+v.expected.Bytes() >= fetch.Window {
		v.endCommand()
	}
	first := fetches[0]
	v.missedAt = v.fetcher.Now
	defer func() {
		v.troubled = false
		v.outrun = nil
	}()
	for !v.runner.dropped {
		v.needed.Forget(first.Ref)
		v.fetcher.Add(&v.needed, first)
		v.fetcher.Add(&v.expected, fetch.First(fetches[1:], fetch.Portion)...)
		v.wait()
		switch failure, failed := v.needed.Failure(first.Ref); {
		case v.runner.dropped:
		case !failed:
			return nil
		case !logged:
			return v.queries.fail(failure)
		default:
			v.troubled = true
			v.judge(failure)
			v.wait() // for the next attempt, or until the replica drops the command
		}
	}
	return cold.ErrDropped
}

// judge decides how a logged step goes on after a failure.
func (v *values) judge(failure fetch.Failure) {
	now, patience := v.fetcher.Now, rereadTime
	if failure.Lost {
		patience = fetch.PassingTime
	}
	switch {
	case failure.Passing && now < v.missedAt+patience:
		v.rereadAt = now + rereadPause
	case failure.Lost:
		v.lost = failure.Err
	case failure.Newer > v.fetcher.Applied:
		v.outrun = failure.Err
		v.rereadAt = now + outrunPause
	case failure.Passing:
		v.rereadAt = now + rereadPause
	}
}

func (v *values) wait() {
	for v.blocked() && !v.runner.dropped {
		v.runner.pause()
	}
}

// blocked reports whether the paused command cannot go on.
func (v *values) blocked() bool {
	return !v.needed.Ready() || v.lost != nil || v.fetcher.Now < v.rereadAt || v.queries.pausesBriefly()
}

// endCommand releases the values for which commands have paused.
func (v *values) endCommand() {
	if v.needed.Bytes() > 0 {
		v.fetcher.Release(&v.needed)
		v.fetcher.Release(&v.expected)
	}
}

// postponed reports whether the last query has ended for a missing value, and must run again.
func (v *values) postponed() bool { return v.machine != nil && v.machine.Postponed() }

// failure returns the error of a logged step that has found no value, or nil.
func (v *values) failure() error {
	if v.machine == nil {
		return nil
	}
	return v.machine.Failure()
}

// commandsOf returns the commands of an entry. They are valid until the next call.
func (v *values) commandsOf(e paxos.Entry) [][]byte {
	if e.Kind != paxos.KindBatch {
		return nil
	}
	v.reader.release()
	b, _ := v.reader.read(e.Value) // its turn reports an error
	return b.Commands
}

// announce lets the disk begin to read the values that an entry of a replay declares.
func (v *values) announce(e paxos.Entry) {
	if !v.active() || v.stop.holds(e.Slot) {
		return
	}
	for _, command := range v.commandsOf(e) {
		for _, f := range v.machine.Needs(nil, command, fetch.Window) {
			f.File.ReadAhead(int64(f.Ref.Offset), int64(f.Length))
		}
	}
}

// follow takes the machine's position. It loads the values of the accepted entries and of the held queries.
func (v *values) follow(x *execution, core *paxos.Core, self paxos.ReplicaID) {
	v.fetcher.Applied = core.Applied()
	if len(x.redo) > 0 {
		v.fetcher.Applied = x.redo[0].Slot - 1
	}
	if !x.paused {
		v.endCommand()
	}
	v.queries.wake(v.machine)
	if !v.started || !v.active() || len(x.redo) > 0 {
		v.ahead.Reset(v.fetcher)
		return
	}
	if b := core.Promised(); b != v.ballot {
		v.ballot = b
		v.ahead.Reset(v.fetcher)
	}
	v.ahead.Advance(v.fetcher, fetch.Position{Slot: core.Applied() + 1, Command: x.next}, core.Held(self), func(s paxos.Slot) [][]byte {
		e, _ := core.Entry(s)
		return v.commandsOf(e)
	})
	if next := core.Applied() + 1; x.whole() && next <= core.Held(self) {
		v.loadUpkeep(next, core)
	}
}

// loadUpkeep loads the values that the machine's next slot needs for expiry and for search indexes.
func (v *values) loadUpkeep(s paxos.Slot, log heldLog) {
	if v.ahead.HasUpkeep(s) || !v.machine.HasUpkeep() {
		return
	}
	var b Batch
	if e, _ := log.Entry(s); e.Kind == paxos.KindBatch {
		b, _ = v.upkeepReader.read(e.Value) // its turn reports an error
	}
	v.ahead.LoadUpkeep(v.fetcher, s, v.machine.UpkeepNeeds(b.Time, len(b.Commands), fetch.Window))
	v.upkeepReader.release()
}

// endSlot spills during a replay. Later it ends the turn for a spill, because under a backlog each turn might end within a slot.
func (v *values) endSlot(s paxos.Slot, x *execution) {
	v.fetcher.Applied = s
	active := v.active()
	v.wasActive = v.wasActive || active
	switch {
	case !active:
	case !v.started:
		v.spills.Replayed()
	case v.spills.Due():
		x.left = 0
	}
}

// holdsWrites reports whether writes wait for a spill. They do not wait for a low disk, because the group refuses growing
// writes then, and needs the others to get space back. But a follower with the fullest disk waits, because the group goes by the other
// disks, and its writes may bring any number of values into memory.
func (v *values) holdsWrites() bool {
	if !v.started || !v.spills.HoldsWrites() {
		return false
	}
	return v.spills.Err == nil || !v.diskBudget.low() || v.outranked
}

// holdsEntry reports whether the next entry must not begin yet. A leader holds its proposals back for a spill instead.
func (v *values) holdsEntry(leading bool) bool {
	return v.ahead.Loads(v.fetcher.Applied+1) || !leading && v.holdsWrites()
}

// countUnused counts the files of a snapshot that was received, but not loaded. They would double the size of an idle member's directory.
func (v *values) countUnused(received SnapshotInfo) {
	if v.wasActive {
		v.spills.Released += received.Size
	}
}

// needsSnapshot reports whether a snapshot must not even wait for the end of a mass deletion.
func (v *values) needsSnapshot() bool {
	return v.spills.Unsound || v.diskBudget.needsBack(&v.stats, v.spills.Released)
}

// wantsSnapshot reports whether the released files are worth a snapshot, which alone lets the disk remove them. One also follows the
// setting, or else a member with less memory would join with all values of the last one.
func (v *values) wantsSnapshot(s *snapshots) bool {
	switch released := v.spills.Released; {
	case v.needsSnapshot(), v.stats.On && !v.savedOn && v.stats.Spillable > s.opts.SnapshotMinBytes:
		return true
	case released == 0:
		return false
	case !v.active():
		return true
	case v.fetcher.Now >= v.tidyAt+releasedTime+time.Duration(s.data/snapshotPerSecond)*time.Second:
		return true
	case v.fetcher.Now >= s.activeAt+s.opts.IdleTime:
		return released > max(s.machine.snapshotBytes(), v.stats.FileBytes/idleReleasedShare)
	default:
		return released > v.stats.FileBytes/releasedShare+s.dueAt(false)
	}
}

// spillWhenIdle spills once in each long pause of the writes, if that is worth a walk over the keys. The cache can then give the
// memory of these values to those that clients read.
func (v *values) spillWhenIdle(s *snapshots) {
	if !v.stats.On || v.idleSince == s.activeAt || v.fetcher.Now < s.activeAt+idleWindow*s.opts.IdleTime {
		return
	}
	v.idleSince = s.activeAt
	if v.stats.Files > 0 && v.stats.Spillable-v.stats.ColdBytes > s.data/4 {
		v.spills.Request()
	}
}

// tick ends overdue questions, and looks at the disk. timeout is that of requests.
func (v *values) tick(timeout time.Duration) {
	f := v.fetcher
	f.Tick()
	if v.spills.Released == 0 {
		v.tidyAt = f.Now
	}
	lacksValue := !v.needed.Ready() || v.needed.Failed() // the brief pause of a query ends by itself
	unrepaired := v.runner.turn.paused && lacksValue && f.Now >= v.missedAt+timeout
	v.hung = f.LongestWait() >= timeout || unrepaired || v.troubled || v.holdsWrites() && v.spills.Stuck()
	if v.machine != nil && f.Now >= v.statsAt {
		v.statsAt = f.Now + statsInterval
		v.review()
		f.ForgetChanged()
	}
}

// review takes the figures of the machine, and tells it how much it may clean.
func (v *values) review() {
	v.stats = v.machine.Stats()
	v.machine.LimitDisk(v.diskBudget.room(&v.stats, v.spills.Released))
}

// beginSnapshot notes that a snapshot of the present state begins.
func (v *values) beginSnapshot() {
	v.spills.SnapshotBegun()
	v.savedOn = v.machine != nil && v.machine.Stats().On
}

func (v *values) status(reloading bool) cold.Status {
	s := cold.Status{
		FailedReads: v.fetcher.FailedReads, Repaired: v.fetcher.Repaired, FailedSpills: v.spills.Failures,
		MissingKeys: v.fetcher.MissingKeys(),
		LostKeys:    v.fetcher.LostKeys(), SpillError: v.spills.Err, WritesWait: v.holdsWrites(), Hung: v.hung && !reloading, Reloading: reloading,
		Salvaging: v.salvage != nil,
	}
	if v.machine != nil {
		s.LostIn, s.MissingIn = v.fetcher.Databases()
		s.Stats = v.machine.Stats()
	} else {
		s.On = reloading // the dropped state has had values on disk
	}
	return s
}

// serveUnloaded answers a peer from the files of a member that could not load them. The group can spare those only after its repair.
func (v *values) serveUnloaded(from paxos.ReplicaID, m paxos.ValueRequest) {
	v.fetcher.Recovering = true
	v.fetcher.OnRequest(from, m)
}

// JobDone answers the Spill, or one of the Fetches, of an Output.
func (r *Replica) JobDone(job cold.Job) {
	if taken := r.values.spills.Done(job); !taken {
		r.values.fetcher.Done(job)
	}
}

// RepairValue looks for a copy of a value that the reader of a view could not read. The replica calls deliver once, with the
// value or with nil.
func (r *Replica) RepairValue(f *cold.Fetch, deliver func(value []byte)) {
	r.values.fetcher.Rescue(f, deliver)
}

// tickValues does what the condition of the value files asks of the member.
func (r *Replica) tickValues() {
	v, now := &r.values, r.now.Mono
	v.fetcher.Peers = r.Members().Voters.Without(r.id.Index)
	v.fetcher.Learners = r.others() &^ v.fetcher.Peers
	v.fetcher.Patience = 2 * r.opts.electionTimeout()
	v.fetcher.Abandoned = r.exec.abandoned
	v.fetcher.Stuck = v.troubled || v.incomplete() || v.stop.pending(r.core.Applied())
	v.fetcher.Damaged = v.stats.DamagedFiles > 0
	v.fetcher.Recovering = r.id.Phase == PhaseRecovering
	v.fetcher.Logged = r.core.Held(r.id.Index)
	v.outranked = v.spills.Err != nil && !r.leading && r.reports.outranked(now, r.Members().Voters, r.id.Index)
	v.tick(r.opts.RequestTimeout)
	v.spillWhenIdle(&r.snapshots)
	r.core.AllowBacklog(r.digests.allowedBacklog(r.reports.resources.MemoryLimit))
	if !v.troubled {
		v.chosenAtMiss = r.core.Commit()
	}
	leaderWaits := r.leading || r.hasLeader && r.diskReports.damagedBefore(now, r.leader, v.chosenAtMiss)
	v.groupDown = v.troubled && leaderWaits && now >= v.missedAt+r.opts.RequestTimeout/2
	overdue := v.hung && r.core.Applied() < r.core.Commit()
	if r.exec.abandoned || v.outrun != nil || overdue {
		r.reads.refuseReady()
	}
	if v.fetcher.Recovering && r.hasLeader {
		if wanted := v.quarantined.look(now, v.fetcher.Misses, r.core.Applied(), r.applyLag.leaderCommit, &r.diskReports); wanted != nil {
			r.out.QuarantinedSnapshot = wanted
		}
	}
	if !r.leading {
		v.resignAt = now + r.opts.electionTimeout()
	} else if (v.hung || v.incomplete()) && now >= v.resignAt {
		v.resign(r.core, &r.reports, &r.diskReports, r.opts.RequestTimeout)
	}
	if v.kept.active && !v.keepsForPeer() {
		r.dropCovered()
	}
	waitsForSlot := r.leading && v.spills.Unsound && !r.healing.active && r.core.Commit() == r.snapshots.newest.Slot
	if due := v.unsound.due(now, r.opts.electionTimeout(), waitsForSlot); due {
		v.spills.Unsound = false
		r.out.UnsoundSnapshot = r.snapshots.newest.Slot
	}
	needsSlot := r.keptLog.lacksProof(r.core, r.others())
	if r.snapshots.taking == nil && v.wantsSnapshot(&r.snapshots) && (v.needsSnapshot() || !r.deletionHolds.shrinking(r.time())) {
		r.TakeSnapshot()
		needsSlot = needsSlot || !r.snapshots.wanted // a slot has one snapshot, so an idle group needs another slot
	}
	if !needsSlot || now < v.askSlotAt {
		return
	}
	v.askSlotAt = now + r.opts.electionTimeout()
	if v.spills.Unsound {
		r.core.UrgeNextSlot()
	}
	if r.leading {
		r.reads.timeEntry.request()
	} else {
		r.core.AskRead(0, true)
	}
}

// resign hands the leadership of a member that waits for values to one that gets further. Members that wait at the same
// slot would pass it back and forth, and each election interrupts the repair and restarts the timeouts of the clients.
func (v *values) resign(core *paxos.Core, rs *reports, disks *diskReports, pause time.Duration) {
	now := v.fetcher.Now
	behind := core.Applied() < core.Commit()
	var noBetter []paxos.ReplicaID
	for id := range v.fetcher.Peers.All() {
		if rs.asksForCopy(id) || behind && disks.recent(now, id).Copies.Applied <= core.Applied() {
			noBetter = append(noBetter, id)
		}
	}
	if begun := core.TransferLeadership(noBetter...); begun {
		v.resignAt = now + pause
	}
}

// considerValues follows the machine's turn. It returns an error if the log needs a value that no member has, after the salvage.
func (r *Replica) considerValues() error {
	v := &r.values
	switch l := r.digests.reload; {
	case v.lost != nil:
		return v.giveUp(&r.out)
	case l == nil && v.outrun != nil:
		r.out.warn("a command needs a damaged value that the other members have changed: this member keeps its log and its vote, and loads the state from the leader",
			"error", v.outrun.Error())
		r.reads.ready.putBack(r.reads.cold.takeAll())
		from := max(r.core.Applied(), r.snapshots.newest.Slot+1) // only a newer snapshot may replace the value files
		r.digests.reload = &reload{from: from, forValue: true}
		r.digests.lookAt = r.now.Mono // hands the leadership over
		r.reports.sendAt = r.now.Mono
	case l == nil || r.exec.vacant:
	case v.outrun != nil && (!l.forValue || r.healing.active):
		r.abandonState() // it is wrong, or keeps the repair of the files waiting
	case v.outrun == nil && l.forValue && !r.download.Busy(): // a last chunk may be replacing the newest snapshot
		r.out.event("the damaged value has arrived after all: this member keeps its state")
		r.digests.reload = nil
		r.reports.sendAt = r.now.Mono
	case v.active() && int64(l.bytes) > r.opts.SnapshotMinBytes:
		r.abandonState() // the transfer of all files takes longer than the entries fit into memory
	}
	if r.exec.betweenSlots() {
		v.spills.Step()
		v.fetcher.SearchRenamed()
	}
	if v.spills.Ended() && v.machine != nil {
		v.review()
	}
	return nil
}

// giveUp continues the salvage after a lost value. It returns the error of that value once the member may end.
func (v *values) giveUp(out *outbox) error {
	damage, named := errors.AsType[*cold.DamageError](v.lost)
	if v.salvage == nil && named && v.fetcher.Peers != 0 {
		out.warn("the log needs a value that no member has: this member repairs its other values, and then exits; keep all members running", "error", v.lost.Error())
		v.salvage = fetch.NewSalvage(v.fetcher, damage.Name)
	}
	if v.salvage != nil {
		if ended := v.salvage.Step(); !ended {
			return nil
		}
		return fmt.Errorf("slot %d: %w; values that no other member has supplied: %d", v.fetcher.Applied+1, v.lost, v.salvage.Unrepaired)
	}
	return fmt.Errorf("slot %d: %w", v.fetcher.Applied+1, v.lost)
}

// abandonState drops the state of a member that has asked for a snapshot, before that is there.
func (r *Replica) abandonState() {
	r.dropState()
	r.exec.abandoned = true
}

// remedyForLostValue returns the way to go on without a value that no member has.
func remedyForLostValue(others paxos.Members) string {
	if others == 0 {
		return "drop the key with diskvlog repair"
	}
	return "wait until each member has exited with this error, stop all, and drop the key with diskvlog recover --force-new-group --drop-damaged-values; see docs/troubleshooting.md#a-lost-majority"
}
