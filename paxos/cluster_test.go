package paxos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// cluster is several Cores with a network and disks under the control of a
// story. It checks that all replicas apply the same entry in each slot.
type cluster struct {
	t       *testing.T
	cfg     Config
	now     time.Duration
	nodes   []*node
	network []Envelope // in flight, in the order sent
	held    []Envelope // removed from the network by hold
	cuts    map[[2]ReplicaID]bool
	chosen  map[Slot]Entry
	events  []string // since the last command
	starts  uint64
}

// node is a replica and its disk. core is nil while the replica is down.
type node struct {
	id       ReplicaID
	core     *Core
	log      []diskRecord // durable
	pending  []diskBatch  // not synced yet
	slow     bool         // syncs only on command
	slowRead bool         // reads its log only on command
	snapshot *diskSnapshot
	kept     Slot // commit index in the log, durable or not
	logReads []diskRead
	role     Role

	paused      bool        // the process is suspended: no ticks, and messages to it are lost
	incarnation Incarnation // in IDENTITY
	recovering  bool        // in IDENTITY
	readmitted  *diskIdentity
}

// diskIdentity is a new incarnation that the disk stores after a sync.
type diskIdentity struct {
	sync        uint64
	incarnation Incarnation
}

// diskRead is a read of the log with its result. The log may change before the
// answer arrives.
type diskRead struct {
	LogRead
	entries []Entry
}

// diskRecord is a hard state, or an entry with a commit index.
type diskRecord struct {
	entry  Entry
	commit Slot
	state  *HardState
}

// diskBatch is one sync, with its records and the messages that wait for it.
type diskBatch struct {
	sync    uint64
	records []diskRecord
	after   []Envelope
}

type diskSnapshot struct {
	slot  Slot
	state HardState
}

// fixedSource makes the members' election timers expire in the order of their
// IDs, 38 ms apart at the default timeout.
type fixedSource uint64

func (s fixedSource) Uint64() uint64 { return uint64(s)<<61 | 0x0fedcba987654321 }

// newCluster returns a group that has formed, and some empty machines that may join it.
func newCluster(t *testing.T, cfg Config, joiners int) *cluster {
	t.Helper()
	c := &cluster{t: t, cfg: cfg, cuts: map[[2]ReplicaID]bool{}, chosen: map[Slot]Entry{}}
	genesis := &HardState{}
	for id := range ReplicaID(cfg.Size) {
		n := &node{id: id, incarnation: Incarnation{Nonce: uint64(id) + 1}}
		n.log = []diskRecord{{state: genesis}}
		genesis.Vector[id] = n.incarnation
		c.nodes = append(c.nodes, n)
	}
	for id := cfg.Size; id < cfg.Size+joiners; id++ {
		c.nodes = append(c.nodes, &node{id: ReplicaID(id)})
		c.lose(c.nodes[id], uint64(id)+1)
	}
	for _, n := range c.nodes {
		c.start(n)
	}
	return c
}

// start creates a Core from the disk of n, as a real driver does.
func (c *cluster) start(n *node) {
	cfg := c.cfg
	cfg.Cluster, cfg.Group, cfg.ID = 1, 1, n.id
	cfg.Incarnation, cfg.Recovering = n.incarnation, n.recovering
	cfg.Rand = rand.New(fixedSource(n.id))
	c.starts++
	cfg.Process = c.starts
	n.core = New(cfg)
	n.role = Follower
	if s := n.snapshot; s != nil {
		n.core.RestoreSnapshot(s.slot, s.state)
	}
	for _, r := range n.log {
		var err error
		if r.state != nil {
			err = n.core.RestoreHardState(*r.state)
		} else if err = n.core.RestoreEntry(r.entry); err == nil {
			err = n.core.RestoreCommit(r.commit)
		}
		if err != nil {
			c.t.Fatalf("replica %d: replay: %v", n.id, err)
		}
		c.apply(n, n.core.TakeCommitted())
	}
	n.kept = n.core.Commit()
	n.core.Start(c.now)
	c.drain(n)
}

func (c *cluster) crash(n *node) {
	n.core, n.pending, n.logReads = nil, nil, nil
}

// lose empties the disk of n. The replica then recovers as a new incarnation,
// with another member's vector.
func (c *cluster) lose(n *node, nonce uint64) {
	vector := c.nodes[(int(n.id)+1)%len(c.nodes)].log[0].state.Vector
	*n = node{id: n.id, incarnation: Incarnation{Nonce: nonce}, recovering: true}
	n.log = []diskRecord{{state: &HardState{Recovering: true, Vector: vector}}}
}

// drain performs the actions that n requests, except syncs and log reads.
func (c *cluster) drain(n *node) {
	committed := n.core.TakeCommitted()
	n.core.Lend(Lending{On: c.cfg.Leases, Settled: n.core.Last()})
	rd := n.core.Ready()
	if r := n.core.Role(); r != n.role {
		n.role = r
		c.event("%d is %v under %v", n.id, r, n.core.Promised())
	}
	if rd.MustSync {
		b := diskBatch{sync: rd.Sync}
		for i, e := range rd.Entries {
			r := diskRecord{entry: e, commit: n.kept}
			if i == len(rd.Entries)-1 && !rd.StateChanged {
				r.commit = rd.HardState.Commit
			}
			b.records = append(b.records, r)
		}
		if rd.StateChanged {
			b.records = append(b.records, diskRecord{state: &rd.HardState})
		}
		n.kept = rd.HardState.Commit
		n.pending = append(n.pending, b)
	}
	for _, e := range rd.Messages {
		if k := e.Message.kind(); len(n.pending) > 0 && (k == kindPromise || k == kindAccepted) {
			c.t.Fatalf("%s leaves before its sync", showMessage(e))
		}
	}
	c.network = append(c.network, rd.Messages...)
	if len(rd.AfterSync) > 0 {
		last := &n.pending[len(n.pending)-1]
		if last.sync != rd.Sync {
			c.t.Fatalf("replica %d: messages wait for sync %d, the last is %d", n.id, rd.Sync, last.sync)
		}
		last.after = append(last.after, rd.AfterSync...)
	}
	c.apply(n, committed)
	if rd.Readmitted != nil {
		n.readmitted = &diskIdentity{sync: rd.Sync, incarnation: *rd.Readmitted}
	}
	if rd.Lost != "" {
		c.event("%d has lost its disk: %s", n.id, rd.Lost)
	}
	for _, r := range rd.Reads {
		outcome := "failed"
		if r.OK {
			outcome = fmt.Sprintf("answered at slot %d", n.core.Applied())
		}
		c.event("%d: read %d %s", n.id, r.ID, outcome)
	}
	for _, lr := range rd.LogReads {
		c.event("%d reads its log from slot %d, through %d at most, for %d", n.id, lr.From, lr.Through, lr.For)
		n.logReads = append(n.logReads, diskRead{LogRead: lr, entries: n.readLog(lr.From)})
	}
	for _, id := range rd.NeedSnapshot {
		c.event("%d: %d needs a snapshot", n.id, id)
	}
}

// readLog returns the newest entry on disk for each slot from s on.
func (n *node) readLog(s Slot) []Entry {
	newest := map[Slot]Entry{}
	for _, r := range n.log {
		if r.state == nil {
			newest[r.entry.Slot] = r.entry
		}
	}
	var entries []Entry
	for ; newest[s].Slot == s; s++ {
		entries = append(entries, newest[s])
	}
	return entries
}

// apply checks each applied entry. It must be on the replica's own disk, and
// equal the entry that the other replicas applied.
func (c *cluster) apply(n *node, entries []Entry) {
	for _, e := range entries {
		on := func(r diskRecord) bool { return r.state == nil && r.entry.Slot == e.Slot && sameValue(r.entry, e) }
		if !slices.ContainsFunc(n.log, on) {
			c.t.Fatalf("replica %d applied slot %d before its own log held it", n.id, e.Slot)
		}
		if old, ok := c.chosen[e.Slot]; ok && !sameValue(old, e) {
			c.t.Fatalf("slot %d has two chosen values, %s and %s", e.Slot, show(old), show(e))
		}
		c.chosen[e.Slot] = e
		c.event("%d applies %s", n.id, show(e))
	}
}

// sync completes the oldest sync of n. It returns false if there was none.
func (c *cluster) sync(n *node) bool {
	if len(n.pending) == 0 {
		return false
	}
	b := n.pending[0]
	n.pending = n.pending[1:]
	n.log = append(n.log, b.records...)
	c.network = append(c.network, b.after...)
	n.core.Durable(b.sync)
	if r := n.readmitted; r != nil && r.sync <= b.sync {
		n.incarnation, n.recovering, n.readmitted = r.incarnation, false, nil
		n.core.Readmit()
		c.event("%d votes again, as %v", n.id, n.incarnation)
	}
	c.drain(n)
	return true
}

// answerLogRead answers the oldest log read of n. It returns false if there was
// none.
func (c *cluster) answerLogRead(n *node) bool {
	if len(n.logReads) == 0 {
		return false
	}
	lr := n.logReads[0]
	n.logReads = n.logReads[1:]
	n.core.LogRead(lr.For, lr.entries)
	c.drain(n)
	return true
}

// takeSnapshot takes a snapshot of n's applied state and truncates the log.
func (c *cluster) takeSnapshot(n *node) {
	s := n.core.Applied()
	n.snapshot = &diskSnapshot{slot: s, state: n.core.SnapshotState()}
	h := n.core.HardState()
	h.Commit = n.snapshot.slot
	keep := []diskRecord{{state: &h}}
	for _, r := range n.log {
		if r.state != nil || r.entry.Slot > s {
			keep = append(keep, r)
		}
	}
	n.log = keep[1:]
	n.core.Truncated(s)
	c.drain(n)
}

// install installs the newest snapshot of one replica on another.
func (c *cluster) install(from, to *node) bool {
	s := *from.snapshot
	if !to.core.InstallState(s.slot, from.core.Promised(), s.state) {
		return false
	}
	to.snapshot = &s
	c.drain(to)
	return true
}

// deliver delivers a message. The message is lost if its connection is cut or
// the receiver is down.
func (c *cluster) deliver(e Envelope) bool {
	to := c.nodes[e.To]
	if to.core == nil || to.paused || c.cuts[[2]ReplicaID{e.From, e.To}] {
		return false
	}
	decoded, err := DecodeEnvelope(AppendEnvelope(nil, e))
	if err != nil {
		c.t.Fatalf("%s: %v", showMessage(e), err)
	}
	to.core.Step(decoded)
	c.drain(to)
	return true
}

// settle delivers messages and completes syncs until nothing is left to do. The
// clock stands still.
func (c *cluster) settle() {
	for range 10_000 {
		if !c.settleOnce() {
			return
		}
	}
	c.t.Fatal("the cluster does not come to rest")
}

func (c *cluster) settleOnce() bool {
	batch := c.network
	c.network = nil
	moved := len(batch) > 0
	for _, e := range batch {
		c.deliver(e)
	}
	for _, n := range c.nodes {
		if n.core != nil {
			moved = !n.slow && c.sync(n) || moved
			moved = !n.slowRead && c.answerLogRead(n) || moved
		}
	}
	return moved
}

// tickStep is the interval between two ticks.
const tickStep = 10 * time.Millisecond

// advance advances the clock by d and calls then after every step.
func (c *cluster) advance(d time.Duration, then func()) {
	for ; d > 0; d -= tickStep {
		c.now += min(d, tickStep)
		for _, n := range c.nodes {
			if n.core != nil && !n.paused {
				n.core.Tick(c.now)
				c.drain(n)
			}
		}
		then()
	}
}

func (c *cluster) event(format string, args ...any) {
	c.events = append(c.events, fmt.Sprintf(format, args...))
}

// show formats an entry as slot=value. It shortens a long value to its name and
// length.
func show(e Entry) string {
	if e.Kind == KindNoop {
		return fmt.Sprintf("%d=noop", e.Slot)
	}
	if e.Kind == KindRejoin {
		j, _ := DecodeRejoin(e.Value)
		return fmt.Sprintf("%d=rejoin(%d,%v)", e.Slot, j.Replica, j.Incarnation)
	}
	if e.Kind == KindChange {
		ch, _ := DecodeChange(e.Value)
		return fmt.Sprintf("%d=change(%s)", e.Slot, showMembers(&ch.Membership))
	}
	name := strings.TrimRight(string(e.Value), "\x00")
	if len(name) != len(e.Value) {
		name = fmt.Sprintf("%s~%d", name, len(e.Value))
	}
	return fmt.Sprintf("%d=%s", e.Slot, name)
}

// showMembers formats the voters, then + the joining members, and - the leaving ones.
func showMembers(m *Membership) string {
	s := m.Voters.String()
	if m.Joining != 0 {
		s += " +" + m.Joining.String()
	}
	if m.Leaving != 0 {
		s += " -" + m.Leaving.String()
	}
	return s
}

func showAll(entries []Entry, ballots bool) string {
	var b strings.Builder
	for _, e := range entries {
		b.WriteString(" " + show(e))
		if ballots {
			fmt.Fprintf(&b, "@%v", e.Ballot)
		}
	}
	return b.String()
}

// kindNames are the names of messages in stories.
var kindNames = map[messageKind]string{
	kindPreVote: "pre-vote", kindPreVoteReply: "pre-vote-reply", kindPrepare: "prepare", kindPromise: "promise",
	kindNack: "nack", kindAccept: "accept", kindAccepted: "accepted", kindHeartbeat: "heartbeat",
	kindHeartbeatAck: "heartbeat-ack", kindTakeover: "transfer",
	kindProgress: "progress", kindRejoinNotice: "rejoin-notice", kindRejoinRequest: "rejoin-request",
}

func showMessage(e Envelope) string {
	var rest string
	switch m := e.Message.(type) {
	case PreVote:
		rest = fmt.Sprintf("%v commit %d", m.Ballot, m.Commit)
	case PreVoteReply:
		rest = fmt.Sprintf("%v refused, promised %v", m.Ballot, m.Promised)
		if m.Granted {
			rest = fmt.Sprintf("%v granted", m.Ballot)
		}
	case Prepare:
		rest = fmt.Sprintf("%v from %d", m.Ballot, m.From)
	case Promise:
		rest = fmt.Sprintf("%v from %d: commit %d, holds from %d:%s", m.Ballot, m.From, m.Commit, m.LogStart, showAll(m.Entries, true))
		if m.More {
			rest += " and more"
		}
	case Nack:
		rest = fmt.Sprintf("%v, promised %v", m.Ballot, m.Promised)
	case Accept:
		rest = fmt.Sprintf("%v commit %d:%s", m.Ballot, m.Commit, showAll(m.Entries, false))
	case Accepted:
		rest = fmt.Sprintf("%v through %d", m.Ballot, m.Through)
	case Heartbeat:
		rest = fmt.Sprintf("%v commit %d round %d", m.Ballot, m.Commit, m.Round)
	case HeartbeatAck:
		rest = fmt.Sprintf("%v round %d held %d", m.Ballot, m.Round, m.Held)
		if m.Gap {
			rest += " gap"
		}
	case Takeover:
		rest = m.Ballot.String()
	case Progress:
		rest = fmt.Sprintf("%v held %d", m.Ballot, m.Held)
		if m.Gap {
			rest += " gap"
		}
	case RejoinNotice:
		rest = fmt.Sprintf("%v epoch %d, chosen %v", m.Ballot, m.Epoch, m.Chosen)
	case RejoinRequest:
		rest = fmt.Sprintf("%v prev %d of %v", m.Ballot, m.Prev, e.Incarnation)
	}
	return fmt.Sprintf("%d->%d %s %s", e.From, e.To, kindNames[e.Message.kind()], rest)
}

// showState describes a replica in one line and its entries in memory in
// another. | marks the end of the applied entries, and || the end of the chosen
// ones.
func (n *node) showState() string {
	if n.core == nil {
		return fmt.Sprintf("%d down\n", n.id)
	}
	c := n.core
	var b strings.Builder
	fmt.Fprintf(&b, "%d %v promised %v: applied %d, commit %d, held %d", n.id, c.role, c.promised, c.applied, c.commit, c.held)
	if c.hasLeader && c.role != Leader {
		fmt.Fprintf(&b, ", follows %d", c.leader)
	}
	if c.members.Number > 0 {
		fmt.Fprintf(&b, ", members %s", showMembers(c.members))
	}
	if n.recovering {
		b.WriteString(", recovers")
	}
	if len(n.pending) > 0 {
		fmt.Fprintf(&b, ", %d syncs pending", len(n.pending))
	}
	if c.logStart > 1 {
		fmt.Fprintf(&b, ", log from %d", c.logStart)
	}
	b.WriteString("\n ")
	for _, e := range c.window.entries {
		fmt.Fprintf(&b, " %s@%v", show(e.Entry), e.Ballot)
		if e.sync > c.durable {
			b.WriteString("?")
		}
	}
	b.WriteString("\n")
	return b.String()
}
