package paxos

import (
	"time"

	"diskv/paxos/internal/lease"
)

// leadership is the additional state of a leader.
type leadership struct {
	own     Slot          // last slot that is durable in the leader's own log under its ballot
	ownAt   time.Duration // last time when own grew or had reached the commit index
	adopted Slot          // highest slot adopted in phase 1
	urgent  Slot          // highest slot of this term that is urged, or has a Permit or a Rejoin; see sendsDespiteBacklog
	peers   [MaxReplicas]progress

	change   Slot    // of this leader's last Change
	barrier  Slot    // of a Change of the voters, own or adopted, with which the term ends; 0: none
	survives bool    // this leader decides alone up to the barrier; see Survive
	recent   [2]Slot // earlier values of held, the older one first; see Current
	recentAt time.Duration

	proposedAt  time.Duration // when a value was last proposed
	heartbeatAt time.Duration
	supplyAt    time.Duration // of the next postponed message; see flush
	quorum      quorumTime
	round       uint64 // newest confirmation round
	confirmed   uint64 // newest round that a quorum has confirmed
	reads       []read
	readRounds  [2]uint64 // rounds of the last two groups of reads

	lending Lending
	grantor lease.Grantor

	transfer  transfer
	electedAt time.Duration
	unfit     Members // see Unfit
	reloading Members // they wait for a snapshot in place of their state
}

// progress is the leader's view of one member.
type progress struct {
	match Slot // the member has accepted all slots up to here
	next  Slot // first slot to send

	inflight      []span // sent but not yet accepted, in slot order
	inflightBytes int

	heardAt    time.Duration // last answer
	ackRound   uint64        // newest round confirmed
	sentRound  uint64        // newest round sent
	held       Slot          // last slot in the member's last report
	progressAt time.Duration // last time when held grew or sending was rewound
	backoff    time.Duration // wait before the next rewind
	leaseRound time.Duration // newest round of leases confirmed
	promisesAt time.Duration // see Restarted

	told    Slot // commit index that the member can take from the messages so far
	awaited Slot // see Announce

	entries, rounds supply
	unsentBytes     int           // proposed since the member last got the newest entry
	servesUntil     time.Duration // see Serving

	snapshot bool // it needs a snapshot, and no entries meanwhile
	busy     bool // it has a backlog to apply, and wants no entries meanwhile
	spared   bool // see Spare
	owed     Slot // the last one with a command of the member's clients

	incarnation Incarnation   // incarnation to which match and ackRound belong
	vector      Vector        // newest vector in its votes
	replaced    uint64        // nonce of a machine that has lost the place in this term, but may still answer
	movedAfter  uint64        // last round that went to an earlier address; 0: none
	learner     bool          // a recovering member, which gets only chosen entries
	paid        time.Duration // time until which sent entries use up its rate; see paced
	votedAt     time.Duration // time of the last vote
}

// span is a range of sent entries.
type span struct {
	through Slot
	bytes   int
}

// Propose assigns a value to the next slot. It returns false if this replica is
// not a leader that takes proposals. The value must not change afterwards. A Change
// needs [Core.ProposeChange].
func (c *Core) Propose(k Kind, value []byte) (Slot, bool) {
	if !c.takesProposals() || k == KindChange {
		return 0, false
	}
	if c.commit == c.held {
		c.lead.quorum.since = c.now
	}
	e := Entry{Slot: c.held + 1, Ballot: c.term, Kind: k, Value: value}
	c.accept(e)
	if k == KindPermit {
		c.lead.urgent = e.Slot
	}
	c.lead.proposedAt = c.now
	for i := range c.lead.peers {
		p := &c.lead.peers[i]
		p.unsentBytes += e.cost()
		p.paid = c.paidSince(p) - c.catchUpTime(e.cost()) // credit, so that a recovering member keeps up with the load
	}
	c.check()
	return c.held, true
}

func (c *Core) takesProposals() bool {
	return c.role == Leader && !c.transfers() && c.lead.barrier == 0
}

// Unsynced returns the number of slots that are not yet durable in the leader's
// own log.
func (c *Core) Unsynced() int {
	if c.role != Leader {
		return 0
	}
	return int(c.held - c.lead.own)
}

// Match returns the last slot that a member has accepted, and the time of its
// last answer. It is valid on a leader.
func (c *Core) Match(id ReplicaID) (Slot, time.Duration) {
	if id == c.cfg.ID {
		return c.lead.own, c.now
	}
	return c.lead.peers[id].match, c.lead.peers[id].heardAt
}

// Held returns the last slot that a member has reported, even if it does not vote. It is valid on a
// leader.
func (c *Core) Held(id ReplicaID) Slot {
	if id == c.cfg.ID {
		return c.held
	}
	return c.lead.peers[id].held
}

// advanceOwn counts the leader's own vote for entries that its log has synced.
func (c *Core) advanceOwn() {
	for c.lead.own < c.held && c.window.get(c.lead.own+1).sync <= c.durable {
		c.lead.own++
		c.lead.ownAt = c.now
	}
	c.advanceCommit()
}

// advanceCommit raises the commit index to the last slot that a quorum holds, and no holder of a lease lacks.
func (c *Core) advanceCommit() {
	if c.lead.survives {
		c.commitTo(c.lead.own)
		return
	}
	var match [MaxReplicas]uint64
	for id := range c.members.Voters.All() {
		match[id] = uint64(c.lead.peers[id].match)
	}
	match[c.cfg.ID] = uint64(c.lead.own)
	chosen := c.visible(Slot(c.members.Voters.reached(&match)))
	if chosen > c.commit {
		c.lead.quorum.chosen(c.now, c.reserveLag())
	}
	c.commitTo(chosen)
}

func (c *Core) onAccepted(env Envelope, m Accepted) {
	from := env.From
	if c.role != Leader || m.Ballot != c.term {
		return
	}
	if !c.countable(env) {
		return
	}
	m.Through = min(m.Through, c.held) // above a barrier the member may know slots that later voters have chosen
	p := &c.lead.peers[from]
	c.progressed(p, m.Through)
	if m.Through > p.match {
		p.match = m.Through
		p.entries.reserve = c.ahead(from, c.lead.own >= m.Through, func(other *progress) bool { return other.match >= m.Through })
	}
	// Resent entries may lie below match.
	for len(p.inflight) > 0 && p.inflight[0].through <= p.match {
		p.inflightBytes -= p.inflight[0].bytes
		p.inflight = p.inflight[1:]
	}
	c.advanceCommit()
}

// progressed records that a member holds all slots up to held.
func (c *Core) progressed(p *progress, held Slot) {
	p.next = max(p.next, held+1)
	if held > p.held {
		p.held = held
		p.progressAt = c.now
		p.backoff = 0
	}
	if held+1 >= c.logStart {
		p.snapshot = false
	}
}

func (c *Core) onHeartbeatAck(env Envelope, m HeartbeatAck) {
	if c.role != Leader || m.Ballot != c.term {
		return
	}
	if !c.countable(env) {
		return
	}
	p := &c.lead.peers[env.From]
	if m.Round > p.ackRound && m.Round <= c.lead.round {
		p.ackRound = m.Round
		p.rounds.reserve = c.ahead(env.From, true, func(other *progress) bool { return other.ackRound >= m.Round })
		c.confirmRounds()
	}
	p.busy = m.Busy
	c.resend(p, m.Held, m.Gap)
}

// resend updates the progress of a member, and rewinds it if entries were lost.
func (c *Core) resend(p *progress, held Slot, gap bool) {
	held = min(held, c.held)
	c.progressed(p, held)
	// A stream is ordered but may break, and small messages overtake large
	// ones. Only a gap or a long time without progress indicates a loss.
	if held+1 >= p.next {
		return
	}
	wait := max(p.backoff, 4*c.cfg.Heartbeat)
	if gap && p.backoff == 0 {
		wait = 0
	}
	if c.now-p.progressAt >= wait {
		p.backoff = min(max(2*p.backoff, 4*c.cfg.Heartbeat), maxResendBackoff)
		p.progressAt = c.now
		p.held = held // after a restart it may be lower than before; new entries then count as progress
		p.rewind(held + 1)
	}
}

// maxResendBackoff limits the interval between attempts to send the same
// entries to a member that answers but makes no progress.
const maxResendBackoff = 5 * time.Second

// rewind continues sending from slot next, because later entries were lost.
func (p *progress) rewind(next Slot) {
	p.next = next
	p.inflight, p.inflightBytes = nil, 0
}

// Lost records that messages to a member may have been lost.
func (c *Core) Lost(to ReplicaID) {
	if c.page.ballot.Replica == to {
		c.page = largePage{}
	}
	if c.role != Leader || to == c.cfg.ID {
		return
	}
	p := &c.lead.peers[to]
	p.rewind(min(p.next, max(p.match, p.held)+1))
	p.sentRound = p.ackRound
}

// SnapshotInstalled records that a member has the state of slot s or a later
// one, from a snapshot or from its log.
func (c *Core) SnapshotInstalled(id ReplicaID, s Slot) {
	if c.role == Leader {
		c.progressed(&c.lead.peers[id], min(s, c.held))
	}
}

// SnapshotEnded records the end of a snapshot transfer to a member, successful
// or not. The leader sends entries to the member again.
func (c *Core) SnapshotEnded(to ReplicaID) { c.lead.peers[to].snapshot = false }

// LogRead answers the [LogRead] for a member. The entries are consecutive and
// start at the requested slot; there are none if the log no longer holds them.
// Entries above LogRead.Through are ignored.
func (c *Core) LogRead(to ReplicaID, entries []Entry) {
	asked := c.reading[to]
	c.reading[to] = LogRead{}
	for len(entries) > 0 && entries[len(entries)-1].Slot > asked.Through {
		entries = entries[:len(entries)-1]
	}
	p := &c.lead.peers[to]
	if c.role != Leader || len(entries) == 0 || entries[0].Slot != p.next || p.snapshot {
		return
	}
	c.sendAccept(to, p, entries)
}

// tickLeader sends heartbeats, and ends the leadership when no quorum answers.
func (c *Core) tickLeader() {
	if !c.majority(true, func(_ ReplicaID, p *progress) bool { return c.now-p.votedAt < 2*c.cfg.ElectionTimeout }) {
		c.becomeFollower()
		return
	}
	if c.lead.grantor.Expire(c.now) {
		c.advanceCommit()
		if c.role != Leader {
			return
		}
	}
	if c.lead.own >= c.commit {
		c.lead.ownAt = c.now
	}
	if c.now-c.lead.ownAt >= maxStall*c.cfg.ElectionTimeout && !c.lead.transfer.asked {
		// The other members continue without this disk, but no client gets an
		// answer before this disk has synced.
		c.TransferLeadership()
	}
	c.noteRecent()
	c.tickPlacement()
	c.tickTransfer()
	if c.now >= c.lead.heartbeatAt {
		c.lead.heartbeatAt = c.now + c.heartbeatInterval()
		c.startRound()
	}
}

// majority reports whether a quorum has a property. own tells that of the leader, and has of the
// other voters.
func (c *Core) majority(own bool, has func(id ReplicaID, p *progress) bool) bool {
	n, voters := 0, c.members.Voters
	for id := range voters.All() {
		if id == c.cfg.ID && own || id != c.cfg.ID && has(id, &c.lead.peers[id]) {
			n++
		}
	}
	return n >= voters.Quorum()
}

func (c *Core) heartbeatInterval() time.Duration {
	idle := !c.proposing() && len(c.lead.reads) == 0
	c.peers(func(id ReplicaID) { idle = idle && c.lead.peers[id].match == c.held })
	if !idle {
		return c.cfg.Heartbeat
	}
	return max(c.cfg.Heartbeat, min(c.cfg.IdleHeartbeat, c.cfg.ElectionTimeout/3))
}

// flush sends each member its missing entries and the newest confirmation
// round, in a Heartbeat if there is no Accept.
func (c *Core) flush() {
	if c.lead.round == 0 {
		c.startRound() // announces the new leader
	}
	c.assignReads()
	c.lead.supplyAt = c.lead.heartbeatAt
	c.flushLeases()
	c.peers(func(id ReplicaID) {
		p := &c.lead.peers[id]
		c.sendEntries(id, p)
		// A Heartbeat may overtake an Accept. The member then ignores the commit of those slots.
		known := min(c.commit, p.match)
		if round := c.nextRound(p); round != 0 || p.told < min(known, p.awaited) {
			p.told = max(p.told, known)
			c.send(id, Heartbeat{Ballot: c.term, Commit: c.commit, Round: round})
		}
	})
}

// nextRound returns the round for a message to a member, and records it as sent. The member
// confirms each round once, so all further messages have round 0.
func (c *Core) nextRound(p *progress) uint64 {
	if p.sentRound == c.lead.round {
		return 0
	}
	if waits := c.postpone(&p.rounds, p.rounds.sentAt+c.cfg.ReserveDelay); waits {
		return 0
	}
	p.sentRound, p.rounds.sentAt = c.lead.round, c.now
	return c.lead.round
}

// Announce makes a leader tell a member at once when the slots up to s are chosen. Otherwise
// the member learns that from the next Accept or regular heartbeat.
func (c *Core) Announce(id ReplicaID, s Slot) {
	c.lead.peers[id].awaited = max(c.lead.peers[id].awaited, s)
}

// learnerMessages limits the unanswered data on its way to a recovering member,
// as a multiple of MessageBytes.
const learnerMessages = 2

// paced reports whether a recovering member has used up its rate for now.
func (c *Core) paced(p *progress) bool { return c.proposing() && p.paid >= c.now }

// proposing reports whether there are recent proposals, which a recovering
// member could slow down.
func (c *Core) proposing() bool { return c.now-c.lead.proposedAt < proposingTime }

const proposingTime = 100 * time.Millisecond

// paidSince returns p.paid, but limits the unused rate to a few messages.
func (c *Core) paidSince(p *progress) time.Duration {
	return max(p.paid, c.now-c.catchUpTime(learnerMessages*c.cfg.MessageBytes))
}

// catchUpTime returns the time for which bytes use up the rate of a recovering
// member.
func (c *Core) catchUpTime(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(c.cfg.CatchUpBytes)
}

// maxStall limits the time for which a leader's own disk may lag behind the
// commit index without a sync. It is in election timeouts. After that, the
// leader transfers its leadership.
const maxStall = 3

func (c *Core) sendEntries(id ReplicaID, p *progress) {
	if p.busy && !c.sendsDespiteBacklog(p) {
		return
	}
	if c.Spares(id) || c.startsAnew(id) {
		if p.next < c.logStart {
			c.needSnapshot(id, p)
		}
		return
	}
	if waits := c.postponeEntries(p); waits {
		return
	}
	end, room := c.held, c.cfg.InflightBytes
	if p.learner {
		// A recovering member does not vote. It must not slow down the voters,
		// because their syncs may share a disk.
		end, room = c.commit, min(room, learnerMessages*c.cfg.MessageBytes)
		if c.paced(p) {
			return
		}
	}
	if p.busy {
		end = min(end, c.lastUrgent())
	}
	for p.next <= end && p.inflightBytes < room && c.reading[id].From == 0 && !p.snapshot {
		switch {
		case p.next >= c.window.first:
			c.sendAccept(id, p, c.window.slice(p.next, end, c.cfg.MessageBytes))
		case p.next >= c.logStart:
			// Entries that are no longer in memory were applied, so they are
			// chosen, and the log holds their final form.
			c.reading[id] = LogRead{For: id, From: p.next, Through: c.window.first - 1, Limit: c.cfg.MessageBytes}
			c.out.LogReads = append(c.out.LogReads, c.reading[id])
		default:
			c.needSnapshot(id, p)
		}
	}
}

// needSnapshot requests a snapshot for a member, unless one is on its way.
func (c *Core) needSnapshot(id ReplicaID, p *progress) {
	if !p.snapshot {
		p.snapshot = true
		c.out.NeedSnapshot = append(c.out.NeedSnapshot, id)
	}
}

// sendAccept proposes entries to a member under the leader's own ballot, even
// if they were chosen under another one.
func (c *Core) sendAccept(id ReplicaID, p *progress, entries []Entry) {
	bytes := 0
	for i := range entries {
		entries[i].Ballot = c.term
		bytes += entries[i].cost()
	}
	if p.inflightBytes == 0 {
		p.progressAt = c.now
	}
	last := entries[len(entries)-1].Slot
	p.next = last + 1
	p.inflight = append(p.inflight, span{through: last, bytes: bytes})
	p.inflightBytes += bytes
	if p.learner && c.proposing() {
		p.paid = c.paidSince(p) + c.catchUpTime(bytes)
	}
	if last > c.commit { // otherwise the next entry leaves at once, so that a fast member can leave the reserve
		p.entries.sentAt = c.now
	}
	if last == c.held {
		p.unsentBytes = 0
	}
	p.told = max(p.told, min(c.commit, last))
	accept := Accept{Ballot: c.term, Commit: c.commit, First: entries[0].Slot, Entries: entries}
	accept.Round = c.nextRound(p)
	if last > c.lead.lending.Settled {
		accept.Blocked = c.lead.grantor.Unsettle(uint8(id), uint64(last))
	}
	c.send(id, accept)
}
