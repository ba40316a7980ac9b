package sim

import (
	"errors"
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/diskspace"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/loop"
)

// node is a member with its disk, its clocks and, while it runs, its process. The process
// drives a replica and its loop like diskvd:
//
//   - It takes its inputs first and reads the clock then. No input is later than the
//     time at which the replica handles it.
//   - It executes the fields of an output in their order.
//   - It sends messages that wait for a sync when the log reports the end of the sync.
//
// The process may freeze or crash between any two fields.
type node struct {
	w     *group
	id    paxos.ReplicaID // its place in the group
	host  int             // its number among all machines that the group has had
	disk  *disk
	clock clock
	dice  dice
	facts memberFacts // for the checker

	listens      string     // its address for the other members
	movedIn      paxos.Slot // of the last Change of its address
	misaddressed bool       // the steward may have given it a wrong address
	dead         bool       // the steward keeps it down
	retired      bool       // it stays down for ever

	opts      replica.Options // of the process
	resources replica.Resources
	own       ownOptions
	speed     time.Duration // divides the time of heavy commands
	build     release.Level
	givenUp   bool          // a new group need not wait for its build
	bestBuild release.Level // the newest that it has ever had

	rep       *replica.Replica // nil while the process is down
	process   int              // counts processes; callbacks of earlier ones are void
	inbox     []func(*replica.Replica)
	awake     bool          // a step is scheduled
	busy      bool          // in the middle of an output
	paused    time.Duration // the process stands still until this time
	congested time.Duration // clients read no replies until this time
	installed time.Duration // when it last got a snapshot from a leader
	madeRoom  time.Duration // when it last gave up its log for one
	synced    uint64        // the newest completed sync
	held      []heldMessages
	out       replica.Output // the newest
	actions   []action       // of out
	led       bool           // was the leader after the last step
	began     time.Duration
	loop      *loop.Loop // around rep
	round     roundFacts

	ballot    paxos.Ballot       // promised, after the last step
	lease     paxos.ReadLease    // the same
	reads     replica.ReadCounts // the same
	numbering *numbering
	reader    *streamReader // nil: none
	caches    caches
	link      *sourceLink // the newest of this process; nil: none

	healing  bool                    // has found damaged files, and not replaced them yet
	outage   outage                  // of its storage
	received *replica.LoadedSnapshot // the last verified one

	deletions []deletion // executed, and not yet owed by the disk

	frozen   bool          // the process stands still together with its monotonic clock
	alarm    time.Duration // time of the next tick that the replica has asked for
	frozenAt time.Duration
	image    *diskCopy // an earlier copy of the disk
	dated    bool      // has applied a batch with the right date
	joined   bool      // has been a member
	bySnap   bool      // a snapshot contained the Rejoin that readmits the member
}

// heldMessages are messages that wait for a sync.
type heldMessages struct {
	sync     uint64
	messages []paxos.Envelope
}

func newNode(w *group, id paxos.ReplicaID) *node {
	host := len(w.hosts)
	n := &node{w: w, id: id, host: host, dice: w.newDice(100 + uint64(host))}
	w.hosts = append(w.hosts, n)
	n.build, n.bestBuild = oldBuild, oldBuild
	n.speed = n.dice.between(1, 4)
	n.disk = newDisk(w, n)
	if x := 2*n.dice.Float64() - 1; w.plan.leases {
		n.clock.rate = leaseRate(x)
	} else {
		n.clock.rate = 1 + x*w.plan.drift
	}
	n.clock.wall = n.dice.between(-20*time.Millisecond, 20*time.Millisecond)
	return n
}

// String names the place of a member. It adds the number of the machine if that differs.
func (n *node) String() string {
	if n.host == int(n.id) {
		return fmt.Sprint(n.id)
	}
	return fmt.Sprintf("%d@%d", n.id, n.host)
}

func (n *node) runs() bool { return n.rep != nil }

func (n *node) serves() bool { return n.runs() && n.rep.Serves() }

// machine returns the state machine of the running process.
func (n *node) machine() *machine { return machineOf(n.rep.Machine()) }

// suffers returns true with probability p, until the faults stop.
func (n *node) suffers(p float64) bool { return !n.w.calm && n.dice.chance(p) }

// later calls do after d, if the process still runs.
func (n *node) later(d time.Duration, do func()) {
	process := n.process
	n.w.after(d, func() {
		if n.process == process {
			do()
		}
	})
}

// start starts a process from the content of the disk.
func (n *node) start() {
	w := n.w
	n.process++
	w.trace.note(w.now, noteStart, uint64(n.id), uint64(n.process))
	n.clock.restart(w.now, n.dice.between(0, 24*time.Hour))
	id := must(replica.DecodeIdentity(n.disk.identity))
	if n.disk.fork {
		id.Boot = n.disk.forkBoot // otherwise the copy would look newer with every start that nobody hears of
	}
	id.Boot++
	id.BootID = n.dice.Uint64()
	n.disk.store(id)

	n.opts, n.deletions = n.drawOptions(), nil
	n.opts.ProbesDisk = true
	n.opts.UndoTime, n.opts.OnApplied = w.plan.replica.UndoTime, w.check.ballotOf
	if asks := n.startAsking(id); asks {
		return
	}
	rep, err := n.loadUpToDamage(id)
	if err != nil {
		n.refused(err)
		return
	}
	n.rep, n.began = rep, w.now
	n.numbering, n.link, n.caches = new(numbering), nil, caches{}
	n.loop, n.round = loop.New(rep, n.loopConfig()), roundFacts{}
	rep.RestoreHolds(n.disk.holds)
	rep.Start(n.clock.read(w.now))
	n.observe(new(rep.Status()))
	if w.verbose() {
		w.printf("member %v starts, boot %d: %s", n, id.Boot, n.describe())
	}
	n.later(n.dice.between(0, w.plan.tick), n.ticker)
	out := rep.Output()
	n.followOutput(&out)
	n.forgiveDeletions(false)
	n.perform(out)
}

// load returns a replica with the snapshot and the log of the disk. It also returns one whose replay has failed.
func (n *node) load(id replica.Identity, stopAt paxos.Slot) (*replica.Replica, error) {
	w := n.w
	cfg := replica.Config{Options: n.opts, Identity: id, Peers: n.disk.peers, Rand: n.dice.Rand, Addresses: n.peers(), Machine: newMachine(n).forReplica()}
	cfg.StopReplayAt = stopAt
	cfg.ValuesDiscarded = id.HasLog() && n.disk.lacksValues()
	if cfg.Joined = n.disk.joined; w.steward != nil {
		cfg.ListenAtStart = w.plan.replica.ElectionTimeout
	}
	if slot := n.disk.newestSnapshot(); id.HasData() && slot != 0 {
		file := n.disk.snapshots[slot]
		loaded, err := decodeSnapshot(n, file)
		if err != nil {
			return nil, err
		}
		cfg.Snapshot, cfg.Header, cfg.Machine = n.disk.storeSnapshot(loaded.Header, file), loaded.Header, loaded.Machine
		w.mark("replay from snapshot")
	}
	rep, err := replica.New(cfg)
	if err != nil || !id.HasLog() {
		return rep, err
	}
	w.mark("replay")
	w.check.restarted(n, cfg.Snapshot.Slot)
	if n.disk.log.id != id.LogID {
		w.fail("member %d: the log is not the one that IDENTITY names", n.id)
	}
	skips := cfg.Snapshot.Slot%2 == 0 // a real start may lack the summary of its log
	for i, s := range n.disk.log.segments {
		records := s.records
		skips = skips && s.last < cfg.Snapshot.Slot && i < len(n.disk.log.segments)-1
		if skips {
			records = []replica.Record{s.unread()}
			w.mark("unread segment")
		}
		for _, rec := range records {
			if err := rep.Replay(rec); err != nil {
				return rep, fmt.Errorf("replay: %w", err)
			}
		}
	}
	machineOf(cfg.Machine).compare()
	return rep, nil
}

// ticker wakes a driver at regular intervals. A driver that asks its replica needs only the first tick.
func (n *node) ticker() {
	n.wake()
	if !n.w.plan.asksForTicks {
		n.later(n.w.plan.tick, n.ticker)
	}
}

// setAlarm schedules the tick that the replica asks for, or an earlier one that the loop wants. The times are the replica's.
func (n *node) setAlarm(now, wanted time.Duration) {
	w := n.w
	if !w.plan.asksForTicks {
		return
	}
	wait := n.rep.NextTick(w.plan.tick) - now
	if wait <= 0 {
		w.fail("member %d asks for a tick %v in the past", n.id, -wait)
	}
	wait = min(wait, max(wanted-now, 1))
	if n.congested > w.now {
		wait = min(wait, w.plan.tick)
	}
	if wait > w.plan.tick {
		w.mark("idle member")
	}
	if at := w.now + wait; n.alarm <= w.now || at < n.alarm {
		n.alarm = at
		n.later(wait, n.wake)
	}
}

// crash kills the process.
func (n *node) crash() {
	w := n.w
	if n.rep == nil {
		return
	}
	w.mark("crash")
	if n.led && w.service == paxos.ServiceSharded {
		w.moves.died(n)
	}
	if !n.joined {
		w.mark("crash while forming")
	}
	if n.inLongCommand() {
		w.mark("crash within a long command")
	}
	n.markPieces()
	n.rep.Close()
	w.trace.note(w.now, noteCrash, uint64(n.id), uint64(n.process))
	n.process++
	n.rep, n.loop, n.inbox, n.held = nil, nil, nil, nil
	n.awake, n.busy, n.led, n.frozen = false, false, false, false
	n.paused, n.congested, n.synced, n.alarm = 0, 0, 0, 0
	n.healing = false
	n.disk.crash()
	w.printf("member %v dies", n)
	for _, c := range w.clients {
		c.reset(n)
	}
	n.dropClients()
}

// put queues an input for the next step of the process.
func (n *node) put(in func(*replica.Replica)) {
	if n.rep != nil {
		n.inbox = append(n.inbox, in)
		n.wake()
	}
}

// wake schedules the next step of the driver.
func (n *node) wake() {
	if n.awake || n.busy {
		return
	}
	n.awake = true
	n.later(n.dice.between(0, 100*time.Microsecond), n.step)
}

// maxNap is the polling interval of a paused process.
const maxNap = 20 * time.Millisecond

// step runs the driver's loop once.
func (n *node) step() {
	w := n.w
	n.awake = false
	if n.busy { // the rest of the output comes first, and wakes the driver again
		return
	}
	if n.paused > w.now {
		n.awake = true
		n.later(min(n.paused-w.now, maxNap), n.step) // the end of the faults may end the pause earlier
		return
	}
	if n.frozen {
		n.frozen = false
		n.clock.from += w.now - n.frozenAt
		n.rep.Suspended()
	}
	inputs := n.inbox
	n.inbox = nil
	n.resources.LeastDisk = leastDisk
	resources := n.measure()
	n.rep.SetResources(resources)
	n.rep.Congest(n.congested > w.now)
	n.rep.SlowWrites(n.writeRate())
	n.rep.CapMemory(w.memoryCap())
	now := n.clock.read(w.now)
	n.beginRound(now, resources)
	n.forgiveDeletions(false)
	for _, in := range inputs {
		in(n.rep)
	}
	n.proposeStray()
	out, st := n.turn()
	if n.healing && errors.As(out.Outdated, new(*replica.UnreadableError)) { // the next start may find the files sound
		n.crashUnhealed()
		w.kill(n)
		return
	}
	if out.Outdated != nil {
		n.refused(out.Outdated)
		return
	}
	w.trace.note(w.now, noteStep, uint64(n.id), uint64(len(inputs)))
	n.observe(&st)
	n.checkFloor(out.Records)
	n.serveCaches(out.Replies, &st, now.Mono)
	n.followOutput(&out)
	n.checkOptions(&out)
	alive := n.endRound(now.Mono)
	if !alive {
		return
	}
	n.follow()
	n.perform(out)
}

// observe checks the status of the replica.
func (n *node) observe(st *replica.Status) {
	n.observeValues(&st.Values)
	n.w.check.status(n, st)
	n.dated = n.dated || (time.Duration(st.WallTime-epoch)-n.w.now).Abs() < dateTolerance/2
	n.w.checkLevel(st.Levels.Group)
	n.ballot = st.Ballot
	if leads := st.Role == "leader"; leads != n.led {
		n.led = leads
		if leads {
			n.w.mark("elected")
		}
		if leads && n.inLongCommand() {
			n.w.mark("elected within a long command")
		}
	}
	if n.w.plan.leases {
		n.checkLeases(st)
	}
}

// durable handles the end of a sync.
func (n *node) durable(sync uint64) {
	if n.w.plan.eager && n.paused <= n.w.now {
		n.release(sync)
	}
	n.put(func(r *replica.Replica) {
		n.release(sync)
		r.LogDurable(sync)
	})
}

// release sends the messages that waited for a sync.
func (n *node) release(sync uint64) {
	n.synced = max(n.synced, sync)
	k := 0
	for ; k < len(n.held) && n.held[k].sync <= n.synced; k++ {
		n.w.net.send(n, n.held[k].messages)
	}
	n.held = n.held[k:]
}

// request passes a client's request to the process, and reports false if the process is
// down.
func (n *node) request(a *attempt) bool {
	if n.rep == nil {
		return false
	}
	n.put(func(r *replica.Replica) {
		if n.redirect(a) {
			return
		}
		n.track(a)
		here, command := a.client.stays && r.Serves(), a.op.encode(a.phase)
		_, low := n.loop.LowDisk()
		refused := low && !a.reads() && n.judge(command) == diskspace.Refuse
		switch {
		case a.reads() && here:
			r.ReadHere(a, command, &replica.Allowance{Bytes: 1, Local: true})
		case a.reads():
			r.ReadWithin(a, command, &replica.Allowance{Bytes: 1, Local: true})
		case refused || low && n.led:
			n.w.mark("write refused for low disks")
			n.sendAnswer(a, answer{outcome: replica.Overloaded})
		case here:
			r.Submit(a, command)
		default:
			r.Propose(a, command)
		}
	})
	return true
}

// redirect refuses a request for a shard that the group does not serve, as far as the
// member knows. It passes some of these requests on, so that the state machine must refuse
// them.
func (n *node) redirect(a *attempt) bool {
	if n.w.service != paxos.ServiceSharded || n.dice.chance(0.3) {
		return false
	}
	m := n.machine()
	id := a.op.shard()
	if m.store.Shards().ShardState(id).Serves() {
		return false
	}
	n.sendAnswer(a, answer{wrong: true, owner: n.w.ownerOf(m.config, id)})
	return true
}

// leaderIn returns the leader that a status of this member names, or nil.
func (n *node) leaderIn(st *replica.Status) *node {
	if !st.HasLeader {
		return nil
	}
	return n.w.hostAt(st.Membership.Places[st.Leader].Address)
}

// sendAnswer sends an answer to the client.
func (n *node) sendAnswer(a *attempt, ans answer) {
	n.w.after(n.w.net.clientDelay(), func() { a.client.answer(a, ans) })
}
