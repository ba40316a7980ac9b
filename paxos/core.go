package paxos

import (
	"fmt"
	"math/rand/v2"
	"time"

	"diskv/paxos/internal/lease"
)

// Role is the part that a replica plays in elections.
type Role uint8

// The roles in an election. A new replica is a follower.
const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// Config configures a Core. A zero duration or size selects the default.
type Config struct {
	Cluster     ClusterID
	Group       GroupID
	ID          ReplicaID
	Size        int         // members with which the group formed, 1 to MaxReplicas
	Incarnation Incarnation // incarnation of this replica's disk
	// Recovering marks a replica that lost its disk and is not readmitted yet.
	// It may have cast any vote before, so it must not vote.
	Recovering bool

	// Rand randomises the election timeouts. Nothing else depends on it.
	Rand *rand.Rand

	// ElectionTimeout is the shortest time without a leader after which a
	// replica starts an election. The longest is twice that. Default 300 ms.
	ElectionTimeout time.Duration
	// Heartbeat is the interval between a leader's heartbeats. Default 50 ms.
	Heartbeat time.Duration
	// IdleHeartbeat replaces a shorter Heartbeat while nothing is proposed and all members have all
	// entries. A third of ElectionTimeout limits it. Default: Heartbeat.
	IdleHeartbeat time.Duration
	// ReserveDelay is the shortest interval between two confirmation rounds for a member that the
	// quorum does not need. Its entries wait up to eight times as long, unless the quorum is late.
	// The caller must heed [Core.NextTick]. Default: no delay.
	ReserveDelay time.Duration

	// Leases lets this replica take part in read leases. It then promises nothing for [LongestLease] after
	// its start. If one process of a member has it, all later ones must.
	Leases bool
	// LeaseTime is the time for which this leader asks the voters to withhold their promises, up to
	// LongestLease. Default: five sixths of ElectionTimeout.
	LeaseTime time.Duration
	// Process tells this process from all others of its member, for its leases.
	Process uint64

	// WindowBytes limits the part of the applied log that stays in memory for
	// lagging members. Default 32 MiB.
	WindowBytes int
	// LeanAlone keeps no applied entries while the group has no other member.
	LeanAlone bool
	// MessageBytes is the target size of a message with many entries. Default
	// 256 KiB.
	MessageBytes int
	// InflightBytes limits the unanswered data on its way to one member.
	// Default 8 MiB.
	InflightBytes int
	// CatchUpBytes limits the bytes a second to a recovering member, on top of
	// new proposals and only while there are any. A recovering member does not
	// vote, and the voters may need the same disks and processors. Default 32
	// MiB.
	CatchUpBytes int
}

// DefaultElectionTimeout is the default of Config.ElectionTimeout.
const DefaultElectionTimeout = 300 * time.Millisecond

func (c *Config) setDefaults() {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&c.ElectionTimeout, DefaultElectionTimeout)
	def(&c.Heartbeat, 50*time.Millisecond)
	size := func(n *int, v int) {
		if *n == 0 {
			*n = v
		}
	}
	size(&c.WindowBytes, 32<<20)
	size(&c.MessageBytes, 256<<10)
	size(&c.InflightBytes, 8<<20)
	size(&c.CatchUpBytes, 32<<20)
}

// Core is the consensus state of one replica.
//
// Invariants:
//  1. applied <= commit <= held <= window.last()
//  2. every slot in (commit, window.last()] was accepted under a ballot <= promised
//  3. every slot in (commit, held] was accepted under term
//  4. term <= promised
//  5. a leader's or candidate's ballot is promised, and a leader's is term
//  6. the window reaches down to applied+1 at least
//  7. the voters are the same for as long as a candidacy or leadership lasts
type Core struct {
	cfg Config
	now time.Duration // monotonic, from the last Tick

	// Durable state.
	promised    Ballot
	vector      Vector      // newest accepted incarnation of every member
	incarnation Incarnation // of this replica's disk
	window      window
	commit      Slot
	applied     Slot // last slot that the caller has applied
	logStart    Slot // first slot that the log on disk still holds

	members        *Membership // at the commit index
	appliedMembers *Membership // at the applied slot
	permit         Permit      // the same

	incarnations Vector      // newest applied incarnation of every member
	recovering   bool        // this replica must not vote
	readmitted   Incarnation // the incarnation with which a recovering replica is about to vote
	lost         string      // why this replica's disk counts as lost; if set, it does not vote

	// Output to the disk.
	stateDirty bool    // promised or vector changed since the last Ready
	fresh      []Entry // accepted since the last Ready
	issued     uint64  // number of the last requested sync
	durable    uint64  // number of the last completed sync
	resync     uint64  // number of the sync that ends the last Resync

	// During a restore.
	logged Ballot // promise of the newest hard state in the log

	// State of the acceptor. term is the ballot whose Accepts it takes, and
	// held is the last slot that arrived under it without a gap.
	term   Ballot
	held   Slot
	leader ReplicaID // the leader of term; valid if hasLeader

	acceptedAt time.Duration // when the last Accepted was queued
	busyAt     time.Duration // when the backlog makes this replica busy; 0: no backlog
	page       largePage     // the last large page sent

	allowedBacklog int // bytes beyond the window's budget that do not make this replica busy; 0: any backlog does

	hasLeader  bool
	heardAt    time.Duration // when the leader was last heard
	electionAt time.Duration // time of the next election

	role     Role
	maxRound uint64 // highest round seen in any ballot
	election election
	lead     leadership

	voter  lease.Voter
	holder lease.Holder

	// reading holds the pending request for entries from the log on disk, one
	// for each member. From is zero if there is none. It outlives a leadership,
	// so that a late answer is not taken for the answer to a later request.
	reading [MaxReplicas]LogRead

	out Ready
}

// Ready lists the actions that a Core requests. The caller performs the actions
// of each field in order.
type Ready struct {
	// Sync is the number of the newest requested sync, from this Ready or an
	// earlier one. AfterSync waits for it.
	Sync uint64
	// MustSync requests a sync of this Ready's Entries and HardState.
	MustSync bool
	// StateChanged reports a change of HardState other than a higher commit
	// index.
	StateChanged bool
	// HardState belongs into the log after Entries, in the same batch. Its
	// commit index never exceeds the last slot in the log.
	HardState HardState
	Entries   []Entry

	Messages  []Envelope // may leave at once
	AfterSync []Envelope // may leave after sync number Sync

	Reads []ReadState // reads that are confirmed or have failed

	// Readmitted is the incarnation with which this replica may vote again. Sync
	// number Sync must have ended and IDENTITY must contain the incarnation first; see
	// [Core.Readmit].
	Readmitted *Incarnation
	// Lost is the reason why this replica's disk is not the one that it last
	// voted with.
	Lost string
	// Contradictions are dropped messages. The caller should ignore their senders' disks from now on.
	Contradictions []Contradiction

	LogReads     []LogRead   // requests for chosen entries from the log on disk
	NeedSnapshot []ReplicaID // members that need slots before the start of the log
}

// ReadState is the outcome of a Read.
type ReadState struct {
	ID uint64
	OK bool // false: this replica is not the leader
}

// LogRead requests chosen entries from the log on disk for a lagging member.
// The caller answers each request once, with [Core.LogRead].
type LogRead struct {
	For     ReplicaID
	From    Slot
	Through Slot // later entries need not be the chosen ones
	Limit   int  // in bytes; at least one entry is read
}

// New returns a Core with an empty log. The Restore functions load the state
// from the disk, and Start ends the restore.
func New(cfg Config) *Core {
	cfg.setDefaults()
	if cfg.Size < 1 || cfg.Size > MaxReplicas || cfg.ID >= MaxReplicas || cfg.Rand == nil {
		panic(fmt.Sprintf("paxos: bad configuration: replica %d of %d", cfg.ID, cfg.Size))
	}
	formed := &Membership{Voters: FirstMembers(cfg.Size)}
	return &Core{
		cfg: cfg, members: formed, appliedMembers: formed, incarnation: cfg.Incarnation, recovering: cfg.Recovering,
		window: window{first: 1}, logStart: 1,
	}
}

// RestoreSnapshot restores the state of a snapshot of all slots up to s, and
// the hard state in it. It must precede all other Restore calls.
func (c *Core) RestoreSnapshot(s Slot, h HardState) {
	c.commit = s
	c.applied = s
	c.held = s
	c.logStart = s + 1
	c.window = window{first: s + 1}
	c.promised, c.vector = h.Promised, h.Vector
	c.seen(h.Promised)
	c.restoreMembers(h.Members)
	c.permit = h.Permit
	for id, l := range h.Vector {
		c.applyIncarnation(ReplicaID(id), l)
	}
}

// RestoreHardState restores a hard state from the log, after the entries that
// precede it there. An error means that this package did not write the log.
func (c *Core) RestoreHardState(h HardState) error {
	if h.Promised.Less(c.logged) {
		return fmt.Errorf("hard state with promise %v after one of %v", h.Promised, c.logged)
	}
	c.logged = h.Promised
	c.restorePromise(h.Promised)
	for id, l := range h.Vector {
		c.takeIncarnation(ReplicaID(id), l)
	}
	c.stateDirty = false // the log already has it
	return c.RestoreCommit(h.Commit)
}

// RestoreCommit restores a commit index from the log.
func (c *Core) RestoreCommit(s Slot) error {
	if s > c.window.last() {
		return fmt.Errorf("commit index %d above the last entry, %d", s, c.window.last())
	}
	c.raiseCommit(s)
	c.held = c.commit
	return nil
}

// RestoreEntry restores an accepted entry from the log.
func (c *Core) RestoreEntry(e Entry) error {
	if e.Slot <= c.commit {
		// The snapshot covers it, or a later leader has repeated it after it
		// was chosen. The value is the same.
		return nil
	}
	if e.Slot > c.window.last()+1 {
		return fmt.Errorf("entry of slot %d after slot %d", e.Slot, c.window.last())
	}
	c.restorePromise(e.Ballot) // accepting implies promising
	c.trimWindow()
	c.window.put(heldEntry{Entry: e})
	return c.takeRejoin(e)
}

// restorePromise restores a promise from the disk. A later promise may precede
// it: in a snapshot, or in a batch that lost its end with the hard state.
func (c *Core) restorePromise(b Ballot) {
	if c.promised.Less(b) {
		c.promised = b
	}
	c.seen(b)
}

// Start ends the restore and sets the clock. now is monotonic, with any origin.
func (c *Core) Start(now time.Duration) { c.StartListening(now, 0) }

// StartListening is like Start, but the only voter of a group waits before it leads. It may be an
// old copy whose group has grown, and which the other members are about to reach.
func (c *Core) StartListening(now, wait time.Duration) {
	c.now = now
	if !c.recovering {
		c.noteOwnIncarnation(c.vector)
		if c.vector[c.cfg.ID].Epoch <= c.incarnation.Epoch {
			c.vector[c.cfg.ID] = c.incarnation // IDENTITY has the incarnation even if the log does not
		}
	}
	// If a crash cut off the end of a batch, a promise may exist only in a
	// snapshot or an entry. It must reach the log before anything relies on it.
	c.stateDirty = c.stateDirty || c.logged.Less(c.promised)
	c.resetElectionTimer()
	c.beginVoting()
	switch {
	case !c.alone() || !c.votes():
	case wait > 0:
		c.electionAt = now + wait
	default:
		c.campaign()
	}
	c.check()
}

// Tick sets the clock. Time never goes back. Call it before every other input
// that depends on the time.
func (c *Core) Tick(now time.Duration) {
	c.now = max(c.now, now)
	switch c.role {
	case Leader:
		c.tickLeader()
	case Candidate:
		c.tickCandidate()
	}
	if c.role != Leader && c.now >= c.electionAt && !c.awaitsOwnPromise() {
		switch {
		case !c.mayCampaign():
			c.becomeFollower() // forget the leader, because it may be gone
		case c.withholds():
			c.awaitEndOfLeases()
		default:
			c.preVote()
		}
	}
	c.check()
}

// Heard records that bytes from a member have arrived, perhaps only a part of a
// message.
func (c *Core) Heard(from ReplicaID) {
	switch {
	case c.role == Follower && c.hasLeader && c.leader == from:
		c.heardLeader()
	case c.role == Candidate && !c.election.votes[from].granted:
		// A large page of its promise may be on its way. A new ballot would
		// only restart the transfer.
		c.resetElectionTimer()
	}
}

// NotLeading records that a member does not lead, even if this replica regards
// it as the leader. The member has restarted, perhaps without its disk, so its
// messages are no longer signs of a leader.
func (c *Core) NotLeading(from ReplicaID) {
	if c.role == Follower && c.hasLeader && c.leader == from {
		c.hasLeader = false
	}
}

// Step handles a message. The caller must filter out messages for other
// clusters, groups and replicas.
func (c *Core) Step(e Envelope) {
	if e.Cluster != c.cfg.Cluster || e.Group != c.cfg.Group || e.To != c.cfg.ID || e.From >= MaxReplicas || e.From == c.cfg.ID {
		panic(fmt.Sprintf("paxos: misdirected envelope: %+v", e))
	}
	if why := c.contradiction(e); why != "" {
		c.out.Contradictions = append(c.out.Contradictions, Contradiction{From: e.From, Incarnation: e.Incarnation, Why: why})
		return
	}
	if c.usurps(e.Message) {
		return
	}
	c.noteOwnIncarnation(e.Vector)
	switch m := e.Message.(type) {
	case PreVote:
		c.onPreVote(e.From, m)
	case PreVoteReply:
		c.onPreVoteReply(e.From, m)
	case Prepare:
		c.onPrepare(e.From, m)
	case Promise:
		c.onPromise(e, m)
	case Nack:
		c.onNack(m)
	case Accept:
		c.onAccept(e.From, m)
	case Accepted:
		c.onAccepted(e, m)
	case Heartbeat:
		c.onHeartbeat(e.From, m)
	case HeartbeatAck:
		c.onHeartbeatAck(e, m)
	case Takeover:
		c.onTakeover(e.From, m)
	case Progress:
		c.onProgress(e, m)
	case RejoinNotice:
		c.onRejoinNotice(e.From, m)
	case RejoinRequest:
		c.onRejoinRequest(e, m)
	case Lease:
		c.onLease(e, m)
	default:
		panic(fmt.Sprintf("paxos: %T is not for the core", m))
	}
	c.check()
}

// Durable records that sync number n and all earlier ones have ended.
func (c *Core) Durable(n uint64) {
	if n > c.issued {
		panic(fmt.Sprintf("paxos: sync %d has ended, the last one asked for is %d", n, c.issued))
	}
	if n <= c.durable {
		return
	}
	c.durable = n
	switch c.role {
	case Candidate:
		c.countPromises()
	case Leader:
		c.advanceOwn()
	}
	c.check()
}

// Ready returns the actions since the last call.
func (c *Core) Ready() Ready {
	if c.role == Leader {
		c.flush()
	} else {
		c.askForLease()
	}
	c.noteBacklog()
	c.releaseReads()
	rd := c.out
	c.out = Ready{}
	rd.Entries, c.fresh = c.fresh, nil
	rd.StateChanged, c.stateDirty = c.stateDirty, false
	rd.MustSync = rd.StateChanged || len(rd.Entries) > 0
	if rd.MustSync {
		c.issued++
	}
	rd.Sync = c.issued
	rd.HardState = c.HardState()
	if rd.Sync == c.durable {
		rd.Messages = append(rd.Messages, rd.AfterSync...)
		rd.AfterSync = nil
	}
	c.trimWindow()
	c.check()
	return rd
}

// HardState returns the durable state besides the entries. Its commit index is
// valid for a log with all entries handed out so far.
func (c *Core) HardState() HardState {
	return HardState{
		Promised: c.promised, Commit: c.commit, Vector: c.vector,
		Recovering: c.recovering && c.readmitted.Nonce == 0,
	}
}

// SnapshotState returns the hard state for a snapshot of the applied state. It
// contains only incarnations from chosen entries, because the installing replica
// treats them as chosen.
func (c *Core) SnapshotState() HardState {
	h := HardState{Promised: c.promised, Commit: c.applied, Vector: c.incarnations, Permit: c.permit}
	if c.appliedMembers.Number > 0 {
		h.Members = c.appliedMembers
	}
	return h
}

// send queues a message that may leave at once.
func (c *Core) send(to ReplicaID, m Message) {
	c.out.Messages = append(c.out.Messages, c.envelope(to, m))
}

// sendAfterSync queues a message that must wait until everything accepted or
// promised so far is durable.
func (c *Core) sendAfterSync(to ReplicaID, m Message) {
	c.out.AfterSync = append(c.out.AfterSync, c.envelope(to, m))
}

func (c *Core) envelope(to ReplicaID, m Message) Envelope {
	e := Envelope{
		Cluster: c.cfg.Cluster, Group: c.cfg.Group,
		From: c.cfg.ID, To: to, Incarnation: c.incarnation, Message: m,
	}
	if vote(m) {
		e.Vector = c.vector
	}
	return e
}

// peers calls f for every other member.
func (c *Core) peers(f func(id ReplicaID)) {
	for id := range c.members.All().Without(c.cfg.ID).All() {
		f(id)
	}
}

// voters calls f for every other member whose vote counts.
func (c *Core) voters(f func(id ReplicaID)) {
	for id := range c.members.Voters.Without(c.cfg.ID).All() {
		f(id)
	}
}

// seen records a ballot, so that this replica's next ballot is higher.
func (c *Core) seen(b Ballot) { c.maxRound = max(c.maxRound, b.Round) }

// Role returns the role of this replica.
func (c *Core) Role() Role { return c.role }

// LeaderID returns the current leader, if this replica knows one.
func (c *Core) LeaderID() (ReplicaID, bool) { return c.leader, c.hasLeader }

// Promised returns the promise: this replica refuses all lower ballots.
func (c *Core) Promised() Ballot { return c.promised }

// Commit returns the commit index. All slots up to it are chosen.
func (c *Core) Commit() Slot { return c.commit }

// Applied returns the last slot that the caller has applied.
func (c *Core) Applied() Slot { return c.applied }

// Last returns the highest slot with an accepted value.
func (c *Core) Last() Slot { return c.window.last() }

// LogStart returns the first slot that the log on disk still holds.
func (c *Core) LogStart() Slot { return c.logStart }

// check panics if an invariant of Core is violated. Continuing would risk
// chosen values.
func (c *Core) check() {
	if c.applied > c.commit || c.commit > c.held || c.held > c.window.last() {
		c.invariant("applied %d <= commit %d <= held %d <= last %d", c.applied, c.commit, c.held, c.window.last())
	}
	if c.promised.Less(c.term) {
		c.invariant("term %v <= promised %v", c.term, c.promised)
	}
	if c.window.first > c.applied+1 {
		c.invariant("window starts at %d, applied is %d", c.window.first, c.applied)
	}
	if c.held > c.commit && c.window.get(c.held).Ballot != c.term {
		c.invariant("slot %d held under %v, term is %v", c.held, c.window.get(c.held).Ballot, c.term)
	}
	if l := c.window.last(); l > c.commit && c.promised.Less(c.window.get(l).Ballot) {
		c.invariant("slot %d accepted under %v, promised is %v", l, c.window.get(l).Ballot, c.promised)
	}
	switch c.role {
	case Candidate:
		if c.promised != c.election.ballot {
			c.invariant("candidate under %v, promised is %v", c.election.ballot, c.promised)
		}
	case Leader:
		if c.promised != c.term || c.term.Replica != c.cfg.ID {
			c.invariant("leader under %v, promised is %v", c.term, c.promised)
		}
	}
}

func (c *Core) invariant(format string, args ...any) {
	panic(fmt.Sprintf("paxos: replica %d: broken invariant: ", c.cfg.ID) + fmt.Sprintf(format, args...))
}
