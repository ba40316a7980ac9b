package sim

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

// scene is one ambush on the clients of a group's members. Its script lets the simulation run
// between the steps, and ends early if another fault spoils it. The scripts only produce rare
// interleavings. The usual checks judge them, and marks count how often they arose.
type scene struct {
	*group
	dice      dice
	timeout   time.Duration // of elections
	quorum    int
	leader    *node
	followers []*node // in random order

	deaf, mute [paxos.MaxReplicas]bool // these members get or send no messages
	aside      [paxos.MaxReplicas]bool // these members reach only each other
	tapped     *node                   // the scene copies the messages from and to this member
	copies     []packet
	crawling   *node // this member takes very long for long commands
	lowDisks   bool  // leaders refuse growing commands of other members
	full       bool  // the state is above its memory limit

	pausedUntil time.Duration // all members have CLIENT PAUSE
}

var scripts = []func(*scene){
	(*scene).snapshotCoversRequests,
	(*scene).oldSlotOutlivesPredecessor,
	(*scene).waiterIsCutOff,
	(*scene).workerLeavesFullGroup,
	(*scene).earlierProcessReturns,
	(*scene).deposedLeaderIsAsked,
	(*scene).keyExpiresInSilence,
	(*scene).faultMeetsRequests,
}

// ambushClients runs up to n ambushes one after the other, as long as more reports true.
func (w *group) ambushClients(n int, more func() bool) {
	d := w.newDice(70)
	for n > 0 && more() {
		s := &scene{group: w, dice: d, timeout: w.plan.replica.ElectionTimeout}
		if !s.runUntil(6*s.timeout, s.cast) {
			continue
		}
		w.scene, n = s, n-1
		switch {
		case s.leader.rep.Level() < release.Floor:
			s.oldGroupStartsAnew()
		case s.leader.rep.Level() < newBuild:
			s.levelRisesUnderLoad()
		case w.archive != nil && len(s.nodes) > 2 && w.archive.dice.chance(0.5):
			s.snapshotCoversArchivists()
			n++ // it takes no turn from the others
		case d.chance(0.2):
			s.ambushRound()
			n++ // it takes no turn from those on clients
		case w.pieces.bytes > 0 && d.chance(0.6):
			s.faultMeetsPieces()
		case w.long.share > 0 && d.chance(0.7) && s.runUntil(s.timeout, w.check.limited):
			longScripts[d.IntN(len(longScripts))](s)
		default:
			scripts[d.IntN(len(scripts))](s)
		}
		w.scene, w.hushed = nil, false
		s.sleep(d.around(s.timeout))
	}
}

// cast finds a leader whose followers all run and know it.
func (s *scene) cast() bool {
	s.leader, s.quorum = s.group.leader(), len(s.nodes)/2+1
	if s.leader == nil || len(s.nodes) == 1 || slices.ContainsFunc(s.nodes, func(n *node) bool { return !n.runs() || n.ballot != s.leader.ballot }) ||
		s.leader.rep.Founding() {
		return false
	}
	s.followers = s.members(func(n *node) bool { return n != s.leader })
	s.dice.Shuffle(len(s.followers), func(i, j int) { s.followers[i], s.followers[j] = s.followers[j], s.followers[i] })
	return true
}

// drops reports whether the scene loses a message. It also copies tapped messages.
func (s *scene) drops(e paxos.Envelope, p packet) bool {
	if s == nil {
		return false
	}
	if s.tapped != nil && (p.from == s.tapped || p.to == s.tapped) && ofOrigins(e.Message) {
		s.copies = append(s.copies, p)
	}
	return s.mute[e.From] || s.deaf[e.To] || s.aside[e.From] != s.aside[e.To]
}

// ofOrigins reports whether a message serves the clients of a follower.
func ofOrigins(m paxos.Message) bool {
	switch m.(type) {
	case paxos.Requests, paxos.Notices, paxos.ReadRequest, paxos.ReadIndex:
		return true
	}
	return false
}

// send sends a pipeline to a member.
func (s *scene) send(n *node, ops ...*operation) *pipeline { return s.pipeline(n, ops, nil) }

// run sends a pipeline, and reports whether its last operation has succeeded soon.
func (s *scene) run(n *node, ops ...*operation) bool {
	p := s.send(n, ops...)
	return s.runUntil(2*s.timeout, func() bool { return p.left == 0 }) && ops[len(ops)-1].ret != never
}

// writes draws a pipeline of writes.
func (s *scene) writes() []*operation {
	ops := make([]*operation, 1+s.dice.IntN(3))
	for i := range ops {
		ops[i] = s.plainWrite(s.dice)
	}
	return ops
}

// filler returns a write that only takes a slot, and some bytes in it.
func (s *scene) filler(bytes int) *operation {
	return s.literal(keyFiller, "DEL", string(keyFiller)+strings.Repeat("x", bytes))
}

// block lets a worker wait at a member for an empty queue. It returns nil if that fails.
func (s *scene) block(n *node) *wait {
	for _, i := range s.dice.Perm(len(pops)) {
		if slices.ContainsFunc(pops[i].queues, func(q string) bool { return len(s.jobs.queued[q]) > 0 }) {
			continue
		}
		t := s.await(n, pops[i])
		if s.runUntil(2*s.timeout, func() bool { return t.blocked || t.ended }) && !t.ended {
			return t
		}
		break
	}
	return nil
}

// jobsFor returns enough pushes for all workers that may be ahead of a wait, and spare more.
func (s *scene) jobsFor(t *wait, spare int) (ops []*operation) {
	for _, other := range s.waits {
		if slices.Contains(other.queues, t.queues[0]) {
			spare++
		}
	}
	for range max(spare, 1) {
		ops = append(ops, s.push(t.queues[0]))
	}
	return ops
}

// successor waits for a leader with a ballot above b, and returns it or nil.
func (s *scene) successor(b paxos.Ballot) (next *node) {
	s.runUntil(6*s.timeout, func() bool {
		if i := slices.IndexFunc(s.nodes, func(n *node) bool { return n.runs() && n.led && b.Less(n.ballot) }); i >= 0 {
			next = s.nodes[i]
		}
		return next != nil
	})
	return next
}

// snapshotCoversRequests lets a follower send requests and then hear nothing, until the leader
// has dropped their slots. The follower must find the replies and jobs in the snapshot.
func (s *scene) snapshotCoversRequests() {
	f := s.followers[0]
	t := s.block(f)
	if t == nil && !s.run(f, s.writes()...) { // either one registers the origin
		return
	}
	s.deaf[f.id] = true
	s.send(f, s.writes()...)
	if t != nil {
		s.send(s.leader, s.jobsFor(t, 0)...)
	}
	s.sleep(s.soon())
	if s.coverBySnapshot() && t != nil && s.dice.chance(0.3) {
		t.disconnect()
	}
}

// coverBySnapshot lets the leader drop its present slots. It returns false if the leader does not serve.
func (s *scene) coverBySnapshot() bool {
	if !s.run(s.leader, s.filler(s.leader.opts.WindowBytes)) || !s.run(s.leader, s.filler(0)) {
		return false
	}
	covered := s.check.highest
	s.leader.put(func(r *replica.Replica) { r.TakeSnapshot() })
	s.runUntil(s.timeout, func() bool { return s.leader.disk.newestSnapshot() >= covered })
	return true
}

// oldSlotOutlivesPredecessor makes a leader propose many slots that reach nobody, and in the last
// one an attempt for a worker. A second leader fills only the first of these slots, and serves the
// worker. A third leader finds the other slots at the first one, and gets them chosen.
func (s *scene) oldSlotOutlivesPredecessor() {
	first, f := s.leader, s.followers[0]
	t := s.block(f)
	if t == nil || len(s.followers) < 2 {
		return
	}
	s.hushed, s.mute[first.id] = true, true
	for range 10 {
		s.send(first, s.filler(0))
		s.sleep(2 * s.plan.sync)
	}
	s.send(f, s.writes()...)
	s.send(first, s.jobsFor(t, 0)...)
	s.sleep(s.soon())
	s.aside[first.id], s.mute[first.id] = true, false
	second := s.successor(first.ballot)
	if second == nil || !s.run(second, s.jobsFor(t, 2)...) {
		return
	}
	s.runUntil(s.timeout, func() bool { return t.ended })

	// The first leader and just enough others become the majority.
	others := slices.DeleteFunc(slices.Clone(s.followers), func(n *node) bool { return n == second })
	for _, n := range others[:s.quorum-1] {
		s.aside[n.id] = true
	}
	if third := s.successor(second.ballot); third != nil {
		s.run(third, s.filler(0))
	}
}

// waiterIsCutOff silences a worker's member or the leader, while jobs arrive and the worker may
// leave. The leader must not take jobs for a member that has long been silent.
func (s *scene) waiterIsCutOff() {
	f := s.followers[0]
	t := s.block(f)
	if t == nil {
		return
	}
	victim, long := f, s.dice.between(s.timeout/2, 4*s.timeout)
	if s.dice.chance(0.3) {
		victim = s.leader
	}
	early := s.dice.between(0, long)
	switch s.dice.IntN(5) {
	case 0:
		s.aside[victim.id] = true
	case 1:
		s.aside[f.id], early, long = true, 3*s.timeout, 4*s.timeout
	case 2:
		s.deaf[victim.id] = true
	case 3:
		victim.paused = max(victim.paused, s.now+long)
	default:
		s.freeze(victim, long)
	}
	s.mark("members: member silent while a worker waits")
	switch leaves := s.dice.between(0, long); s.dice.IntN(3) {
	case 0:
		s.after(leaves, t.disconnect)
	case 1:
		s.after(leaves, t.expire)
	}
	s.sleep(early)
	request, dropped := t.request, s.longSilent(f) && t.request.slot == 0 && s.aside[f.id]
	s.send(s.leader, s.jobsFor(t, 0)...)
	s.sleep(long - early)
	if dropped && request.slot != 0 {
		s.fail("%v takes a job, though its member %d had long been cut off", request.op, f.id)
	}
}

// longSilent reports whether the leader has applied all its slots, and has not heard a member for
// twice the time after which it drops waiters.
func (s *scene) longSilent(n *node) bool {
	if !s.leader.runs() || !s.leader.led {
		return false
	}
	st := s.leader.rep.Status()
	return st.Queued == 0 && st.Last == st.Applied && int(n.id) < len(st.Disks) && st.Disks[n.id].Silence > 2*s.leader.opts.ElectionTimeout
}

// workerLeavesFullGroup lets a worker leave while its member has not heard of its job yet. The job
// must return, though the group has run out of memory or disk space meanwhile.
func (s *scene) workerLeavesFullGroup() {
	f := s.followers[0]
	t := s.block(f)
	if t == nil {
		return
	}
	s.deaf[f.id] = len(s.nodes) > 2
	s.send(s.leader, s.jobsFor(t, 0)...)
	s.runUntil(s.soon(), func() bool { return len(t.taken) > 0 })
	t.disconnect()
	s.deaf[f.id], s.full, s.lowDisks = false, true, s.dice.chance(0.5)
	if patience := 2 * f.opts.RequestTimeout; patience < 6*s.timeout { // the refund must outlast other requests
		s.mute[f.id] = true
		s.sleep(2 * patience)
		s.mute[f.id] = false
	}
	s.loadAll()
	s.runUntil(3*s.timeout, func() bool { return t.ended && len(s.open) == 0 })
}

// earlierProcessReturns restarts a follower, perhaps without its disk, and delivers copies of the
// earlier process's messages and of their answers while the new one works.
func (s *scene) earlierProcessReturns() {
	f := s.followers[0]
	key := s.keyOf(keyRegister)
	if f.runs() && f.rep.Numbers() && f.machine().store.Origins()[f.id].ID != 0 && !s.restart(f) { // the copies should include a registration
		return
	}
	s.tapped = f
	s.run(f, s.writes()...)
	s.run(f, s.plainRead(key))
	if s.dice.chance(0.3) {
		s.await(f, pops[0])
	} else {
		s.deaf[s.leader.id] = true // the copies will continue the stream of the earlier process
	}
	s.send(f, s.writes()...)
	s.sleep(s.dice.between(0, s.soon()))
	s.tapped, s.deaf[s.leader.id] = nil, false
	if !s.restart(f) {
		return
	}
	for range 2 {
		s.run(s.leader, s.writes()...)
		s.send(f, s.plainRead(key))
		p := s.send(f, s.writes()...)
		s.sleep(s.dice.between(0, s.plan.delay))
		s.mark("members: messages of an earlier process delivered")
		for i, k := range s.copies {
			s.net.release(k, time.Duration(i))
		}
		s.runUntil(s.timeout, func() bool { return p.left == 0 })
	}
}

// restart kills a member, which sometimes loses its disk, and reports whether it serves soon.
func (s *scene) restart(n *node) bool {
	n.crash()
	if s.mayLose(n) && s.dice.chance(0.3) {
		s.mark("members: disk lost with requests under way")
		s.loseDisk(n, false)
	}
	s.revive(n)
	return s.runUntil(6*s.timeout, n.serves)
}

// deposedLeaderIsAsked freezes the leader and a minority, while the others elect a new leader and
// write. The frozen members then still believe in the old ballot, and get reads.
func (s *scene) deposedLeaderIsAsked() {
	const long = time.Hour
	minority := append([]*node{s.leader}, s.followers[:max(0, len(s.followers)-s.quorum)]...)
	for _, n := range minority {
		s.aside[n.id] = true
		s.freeze(n, long)
	}
	put := s.plainPut(s.keyOf(keyRegister))
	next := s.successor(s.leader.ballot)
	written := next != nil && s.run(next, put)
	for _, n := range minority {
		n.paused = min(n.paused, s.now)
	}
	if !written || !s.leader.runs() || !s.leader.led {
		return
	}
	s.mark("members: deposed leader asked for a read")
	for _, n := range minority {
		if s.send(n, s.plainRead(put.key)); n != s.leader {
			s.mark("members: follower of a deposed leader asked for a read")
		}
	}
	s.sleep(s.timeout / 2)
}

// keyExpiresInSilence lets a key expire while no write advances log time, and reads it at all
// members around its deadline.
func (s *scene) keyExpiresInSilence() {
	s.hushed = true
	set := s.plainPut(s.keyOf(keyVolatile))
	set.verb, set.ttl = verbPutFor, s.dice.between(s.soon(), 2*s.soon()).Truncate(time.Millisecond)+time.Millisecond
	if !s.run(s.anyMember(), set) {
		return
	}
	for range 4 {
		s.sleep(s.dice.between(0, set.ttl*2/3))
		s.send(s.followers[s.dice.IntN(len(s.followers))], s.plainRead(set.key))
	}
	s.sleep(s.soon())
}

// sudden lists the faults that act at once.
var sudden = []faultKind{
	faultCrashLeader, faultCrashLeader, faultBounce, faultPauseLeader, faultIsolateLeader, faultSplit, faultOneWay,
	faultTransferLeadership, faultTransferLeadership, faultLoseLeader, faultLose, faultMiscompute,
}

// faultMeetsRequests sends requests to every member, and injects a fault while they are under way.
func (s *scene) faultMeetsRequests() {
	if t := s.block(s.anyMember()); t != nil {
		s.send(s.anyMember(), s.jobsFor(t, 0)...)
	}
	s.loadAll()
	s.sleep(s.dice.between(0, s.soon()/2))
	s.fault(sudden[s.dice.IntN(len(sudden))])
	s.loadAll()
	s.runUntil(3*s.timeout, func() bool { return len(s.open) == 0 })
}

// loadAll sends a pipeline to every member.
func (s *scene) loadAll() {
	for _, n := range s.nodes {
		s.send(n, s.drawPipeline(s.dice)...)
	}
}

// levelRisesUnderLoad gives every member the new build, and keeps requests under way until the
// group has raised its level.
func (s *scene) levelRisesUnderLoad() {
	for _, n := range append(s.followers, s.leader) {
		n.deploy(newBuild)
	}
	due := func() bool { return s.group.leader() != nil && s.group.leader().rep.Levels().Next == newBuild }
	if !s.runUntil(8*s.timeout, due) {
		return
	}
	for i := 0; i < 12 && s.level < newBuild && s.group.leader() != nil; i++ {
		s.run(s.group.leader(), s.writes()...)
	}
	s.loadAll()
	s.sleep(s.soon())
}
