package replica

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/diskspace"
	"diskv/paxos"
	"diskv/replica/internal/fakecold"
)

// rig drives a whole group like a driver, in the order of Output's fields. The
// test controls the network, the disks and the time, which passes in steps.
type rig struct {
	t       *testing.T
	opts    Options
	now     time.Duration
	members []*member
	network []paxos.Envelope
	cut     map[[2]paxos.ReplicaID]bool
	// filter, if set, decides which messages arrive.
	filter func(e paxos.Envelope) bool
	// numbering gives the machines origins, and leasing also leases.
	numbering, leasing bool
	cold               bool // they also have values on disk
}

// wrap returns the machine of a member.
func (g *rig) wrap(m *testMachine) StateMachine {
	if g.cold {
		return &coldMachine{&leasingMachine{originMachine: withOrigins(m)}, fakecold.New()}
	}
	if g.leasing {
		return &leasingMachine{originMachine: withOrigins(m)}
	}
	if g.numbering {
		return withOrigins(m)
	}
	return m
}

// member is a replica with its disk. r is nil while the process is down.
type member struct {
	rig           *rig
	index         paxos.ReplicaID
	r             *Replica
	identity      Identity // the file IDENTITY
	peers         []byte   // the file PEERS
	wall          int64    // by how much its wall clock is ahead
	awaitInit     bool     // started without --bootstrap
	listenAtStart time.Duration
	joined        int64
	still         time.Duration // total pause of its machine, which also stops the monotonic clock

	log       []Record // durable
	pending   []pendingBatch
	slow      bool // syncs end only on the test's order
	snapshots map[paxos.Slot]snapshotFile
	partial   map[[32]byte][]byte // received parts of snapshots
	holds     []Hold
	cost      int64 // of each command, from the next start on

	tasks     []func() // waiting reads and writes, apart from the log
	slowTasks bool
	failSaves bool // snapshots cannot be written

	verify    uint64 // the last Output.Verify of the process
	scrubs    int    // their count
	slowScrub bool   // no scrub ends
	rotten    bool   // a scrub finds a damaged value
	failPeers bool   // PEERS cannot be written

	shortage *diskspace.Shortage // fails each copy
	discards int                 // of the quarantine

	unreadable bool             // the next start cannot read the disk
	unread     *UnreadableError // has ended such a start

	level release.Level // supported by its release; zero: the present level

	lost    string // the reason for the loss of the disk
	forked  string // the reason why the directory must stay as it is
	retired string // the reason why the process must end
	replies map[Token]Reply
	events  []Event
	outputs int
	// crashBefore and crashAfter, if set, decide about a crash before and after
	// the write of IDENTITY.
	crashBefore, crashAfter func() bool
}

type pendingBatch struct {
	sync    uint64
	records []Record
	after   []paxos.Envelope
}

type snapshotFile struct {
	info   SnapshotInfo
	header SnapshotHeader
	data   []byte
}

// newRig returns a group of members with new disks.
func newRig(t *testing.T, size int, opts Options) *rig {
	t.Helper()
	g := &rig{t: t, opts: opts, cut: map[[2]paxos.ReplicaID]bool{}}
	for i := range paxos.ReplicaID(size) {
		m := &member{rig: g, index: i}
		m.format(uint64(i) + 1)
		m.identity.Size = size
		g.members = append(g.members, m)
	}
	return g
}

// formed returns a group that has formed and has a leader.
func formed(t *testing.T, size int, opts Options) *rig {
	t.Helper()
	g := newRig(t, size, opts)
	g.startAll()
	g.run(2 * time.Second)
	require.NotNil(t, g.leader(), "no leader")
	return g
}

// format empties the disk of m, like --bootstrap on an empty directory.
func (m *member) format(nonce uint64) {
	m.identity = Identity{
		Group: 5, Index: m.index, Size: m.identity.Size, Phase: PhaseForming,
		Incarnation: paxos.Incarnation{Nonce: nonce}, Boot: 1, BootID: nonce,
	}
	m.log, m.snapshots, m.partial = nil, map[paxos.Slot]snapshotFile{}, map[[32]byte][]byte{}
}

// loseDisk ends the process of m and empties its disk. A start without
// --bootstrap finds the disk in this state.
func (m *member) loseDisk() {
	boot := m.identity.Boot
	if m.r != nil {
		m.crash()
	}
	m.format(uint64(m.index) + 1000*(boot+1))
	m.identity.Phase, m.identity.Boot = PhaseRecovering, boot+1
}

func (g *rig) startAll() {
	for _, m := range g.members {
		m.start()
	}
}

// start starts the process with the present content of the disk.
func (m *member) start() {
	t := m.rig.t
	t.Helper()
	cfg := Config{
		Options: m.rig.opts, Identity: m.identity, Machine: newTestMachine(), Peers: m.peers, AwaitInit: m.awaitInit,
		Addresses: m.founders(), ListenAtStart: m.listenAtStart, Joined: m.joined,
		Rand: rand.New(rand.NewPCG(uint64(m.index), m.identity.Boot)),
	}
	cfg.Level = m.level
	for slot, f := range m.snapshots {
		if slot >= cfg.Snapshot.Slot {
			cfg.Snapshot, cfg.Header, cfg.Machine = f.info, f.header, loadImage(f.data)
		}
	}
	cfg.Machine.(*testMachine).cost = m.cost
	cfg.Machine = m.rig.wrap(cfg.Machine.(*testMachine))
	log := m.log
	if m.unreadable {
		cfg.Unreadable = errorString("input/output error")
		log = nil
	}
	r, err := New(cfg)
	require.NoError(t, err)
	for _, rec := range log {
		require.NoError(t, r.Replay(rec))
	}
	r.RestoreHolds(m.holds)
	m.r, m.replies, m.events = r, map[Token]Reply{}, nil
	m.r.Start(m.time())
	m.carryOut()
}

// crash ends the process. Unsynced writes and waiting tasks are lost.
func (m *member) crash() {
	m.r, m.pending, m.tasks = nil, nil, nil
	m.verify = 0
	m.identity.Boot++
}

func (m *member) time() Time {
	return Time{Mono: m.rig.now - m.still, Wall: int64(m.rig.now) + m.wall + epochWall}
}

// epochWall is the wall clock at the start of a test, in ns since the Unix
// epoch.
const epochWall = 1_700_000_000_000_000_000

// carryOut does the work in the replica's output, except for syncs and disk
// tasks.
func (m *member) carryOut() {
	out := m.r.Output()
	m.outputs++
	if len(out.Records) > 0 {
		m.pending = append(m.pending, pendingBatch{sync: out.Sync, records: out.Records})
	}
	m.rig.network = append(m.rig.network, out.Messages...)
	if len(out.AfterSync) > 0 {
		require.NotEmpty(m.rig.t, m.pending)
		last := &m.pending[len(m.pending)-1]
		require.Equal(m.rig.t, last.sync, out.Sync)
		last.after = append(last.after, out.AfterSync...)
	}
	for _, reply := range splitRuns(out.Replies) {
		_, twice := m.replies[reply.Token]
		require.False(m.rig.t, twice, "%v answered twice", reply.Token)
		m.replies[reply.Token] = reply
	}
	m.events = append(m.events, out.Events...)
	m.lost += out.Lost
	if out.Verify != 0 {
		m.scrubs++
		m.verify = out.Verify
	}
	if m.verify != 0 && !m.slowScrub {
		m.r.FilesVerified(m.verify, !m.rotten)
	}
	if out.DiscardQuarantine {
		m.discards++
		m.shortage = nil
	}
	m.unread, _ = errors.AsType[*UnreadableError](out.Outdated)
	m.forked += out.Forked
	m.retired += out.Retired
	if id := out.Identity; id != nil {
		m.tasks = append(m.tasks, func() { m.storeIdentity(id) })
	}
	m.queueTasks(out)
}

// storeIdentity creates the log and then replaces IDENTITY.
func (m *member) storeIdentity(id *NewIdentity) {
	if m.crashBefore != nil && m.crashBefore() {
		m.crash()
		return
	}
	if id.State != nil {
		m.log = []Record{{Kind: RecordState, Payload: id.State}}
	}
	m.identity = id.Identity
	if m.crashAfter != nil && m.crashAfter() {
		m.crash()
		return
	}
	m.r.IdentityStored()
}

// queueTasks turns the requests for the log and the snapshots into tasks.
func (m *member) queueTasks(out Output) {
	task := func(f func()) { m.tasks = append(m.tasks, f) }
	if out.Spill != nil {
		out.Fetches = append(out.Fetches, out.Spill)
	}
	for _, job := range out.Fetches {
		task(func() {
			job.Work()
			m.r.JobDone(job)
		})
	}
	if out.UnsoundSnapshot != 0 {
		task(m.findDamage)
	}
	if out.Heal != nil {
		task(func() { m.writeHealed(out.Heal) })
	}
	if content := out.Peers; content != nil {
		task(func() {
			if m.failPeers {
				m.r.PeersStored(errDiskFull)
				return
			}
			m.peers = content
			m.r.PeersStored(nil)
		})
	}
	for _, lr := range out.LogReads {
		task(func() {
			entries, err := ChosenEntries(m.log, lr.From, lr.Limit)
			require.NoError(m.rig.t, err)
			m.r.LogRead(lr.For, entries)
		})
	}
	if holds := out.Holds; holds != nil {
		task(func() { m.holds = *holds })
	}
	if s := out.Snapshot; s != nil {
		task(func() { m.saveSnapshot(s) })
	}
	for _, rd := range out.SnapshotReads {
		task(func() {
			f, ok := m.snapshots[rd.Slot]
			require.True(m.rig.t, ok, "snapshot of slot %d was dropped while it is being sent", rd.Slot)
			end := min(int(rd.Offset)+rd.Limit, len(f.data))
			m.r.SnapshotRead(rd, f.data[rd.Offset:end], nil)
		})
	}
	if w := out.SnapshotWrite; w != nil {
		task(func() { m.writeSnapshot(w) })
	}
	if info := out.SnapshotLoad; info != nil {
		task(func() {
			f := m.snapshots[info.Slot]
			m.r.SnapshotWritten(info.Size, &LoadedSnapshot{Header: f.header, Machine: m.rig.wrap(loadImage(f.data))}, nil)
		})
	}
	if out.DropLog != 0 {
		// The newest state moves to the head of the remaining log.
		var state []Record
		var rest []Record
		for _, rec := range m.log {
			switch {
			case rec.Kind == RecordState && len(rest) == 0:
				state = []Record{rec}
			case rec.Kind == RecordState || rec.Slot > out.DropLog:
				rest = append(rest, rec)
			}
		}
		m.log = append(state, rest...)
	}
	if out.DropSnapshots != 0 {
		task(func() {
			maps.DeleteFunc(m.snapshots, func(slot paxos.Slot, _ snapshotFile) bool {
				return slot < out.DropSnapshots && !slices.ContainsFunc(m.holds, func(h Hold) bool { return h.Slot == slot })
			})
		})
	}
}

var errDiskFull = errorString("no space left on device")

type errorString string

func (e errorString) Error() string { return string(e) }

func (m *member) saveSnapshot(s *SnapshotTask) {
	if m.failSaves {
		m.r.SnapshotSaved(SnapshotInfo{}, errDiskFull)
		return
	}
	data := imageBytes(s.Image)
	info := SnapshotInfo{Slot: s.Header.Slot, Digest: digestOf(data), Size: int64(len(data))}
	m.snapshots[info.Slot] = snapshotFile{info: info, header: s.Header, data: data}
	m.r.SnapshotSaved(info, nil)
}

func (m *member) writeSnapshot(w *SnapshotWriteTask) {
	if m.shortage != nil {
		m.r.SnapshotWritten(0, nil, m.shortage)
		return
	}
	have := m.partial[w.Snapshot.Digest]
	if len(w.Data) > 0 && int(w.Offset) == len(have) {
		have = append(bytes.Clone(have), w.Data...)
		m.partial[w.Snapshot.Digest] = have
	}
	if int64(len(have)) < w.Snapshot.Size {
		m.r.SnapshotWritten(int64(len(have)), nil, nil)
		return
	}
	require.Equal(m.rig.t, w.Snapshot.Digest, digestOf(have))
	header := m.rig.headerOf(w.Snapshot)
	m.snapshots[w.Snapshot.Slot] = snapshotFile{info: w.Snapshot, header: header, data: have}
	m.r.SnapshotVerified(header)
}

// headerOf returns the header of a snapshot. A real file contains it.
func (g *rig) headerOf(info SnapshotInfo) SnapshotHeader {
	for _, m := range g.members {
		if f, ok := m.snapshots[info.Slot]; ok && f.info == info {
			return f.header
		}
	}
	g.t.Fatalf("nobody has the snapshot of slot %d", info.Slot)
	return SnapshotHeader{}
}

// sync completes the oldest sync of m.
func (m *member) sync() bool {
	if m.r == nil || len(m.pending) == 0 {
		return false
	}
	b := m.pending[0]
	m.pending = m.pending[1:]
	for _, rec := range b.records {
		m.log = append(m.log, rec.Joined())
	}
	m.rig.network = append(m.rig.network, b.after...)
	m.r.LogDurable(b.sync)
	m.carryOut()
	return true
}

// work executes the oldest disk task of m.
func (m *member) work() bool {
	if m.r == nil || len(m.tasks) == 0 {
		return false
	}
	f := m.tasks[0]
	m.tasks = m.tasks[1:]
	f()
	if m.r != nil {
		m.carryOut()
	}
	return true
}

// settle delivers messages and completes syncs and tasks until nothing is left.
// No time passes.
func (g *rig) settle() {
	for range 10_000 {
		batch := g.network
		g.network = nil
		moved := len(batch) > 0
		for _, e := range batch {
			g.deliver(e)
		}
		for _, m := range g.members {
			moved = !m.slow && m.sync() || moved
			moved = !m.slowTasks && m.work() || moved
		}
		if !moved {
			return
		}
	}
	g.t.Fatalf("the group does not come to rest: %+v", g.network)
}

func (g *rig) deliver(e paxos.Envelope) {
	if int(e.To) >= len(g.members) {
		return // the sender had a wrong address
	}
	to := g.members[e.To]
	if to.r == nil || g.cut[[2]paxos.ReplicaID{e.From, e.To}] || g.filter != nil && !g.filter(e) {
		return
	}
	back, err := paxos.DecodeEnvelope(paxos.AppendEnvelope(nil, e))
	if err != nil { // require would walk the stack for each message
		g.t.Fatal(err)
	}
	to.r.Receive(back)
	to.carryOut()
}

// run lets time pass.
func (g *rig) run(d time.Duration) {
	g.t.Helper()
	const step = 10 * time.Millisecond
	for end := g.now + d; g.now < end; {
		g.now += step
		for _, m := range g.members {
			if m.r != nil {
				m.r.Tick(m.time())
				m.carryOut()
			}
		}
		g.settle()
	}
}

// isolate cuts m off from all others.
func (g *rig) isolate(m *member) {
	for _, o := range g.members {
		g.cut[[2]paxos.ReplicaID{m.index, o.index}] = true
		g.cut[[2]paxos.ReplicaID{o.index, m.index}] = true
	}
}

func (g *rig) heal() { clear(g.cut) }

// leader returns the leader of the highest ballot, or nil.
func (g *rig) leader() *member {
	var best *member
	for _, m := range g.members {
		if m.r != nil && m.r.core != nil && m.r.core.Role() == paxos.Leader &&
			(best == nil || best.r.core.Promised().Less(m.r.core.Promised())) {
			best = m
		}
	}
	return best
}

// followers returns the running members except for the leader.
func (g *rig) followers() []*member {
	lead := g.leader()
	var out []*member
	for _, m := range g.members {
		if m != lead && m.r != nil {
			out = append(out, m)
		}
	}
	return out
}

// propose passes commands to m. Each command is its own token.
func (m *member) propose(commands ...string) {
	for _, c := range commands {
		m.r.Propose(c, []byte(c))
	}
	m.carryOut()
}

// read passes a query to m.
func (m *member) read(token, query string) {
	m.r.Read(token, []byte(query))
	m.carryOut()
}

// set executes a command.
func (g *rig) set(command string) {
	g.t.Helper()
	m := g.leader()
	require.NotNil(g.t, m)
	m.propose(command)
	g.settle()
	require.Equal(g.t, Done, m.replies[command].Outcome, command)
}

// outcome returns the outcome of a request, or zero if there is none yet.
func (m *member) outcome(token string) Outcome { return m.replies[token].Outcome }

func (m *member) machine() *testMachine {
	if c, ok := m.r.Machine().(*coldMachine); ok {
		return c.testMachine
	}
	if n, ok := m.r.Machine().(*originMachine); ok {
		return n.testMachine
	}
	return m.r.Machine().(*testMachine)
}

// said reports whether an event of m contains text.
func (m *member) said(text string) bool {
	return slices.ContainsFunc(m.events, func(e Event) bool { return strings.Contains(e.Text, text) })
}

// requireConverged checks that all members reach the same state without further
// faults.
func (g *rig) requireConverged() {
	g.t.Helper()
	g.run(time.Second)
	lead := g.leader()
	require.NotNil(g.t, lead)
	for _, m := range g.members {
		require.NotNil(g.t, m.r)
		require.Equal(g.t, lead.r.core.Applied(), m.r.core.Applied(), "member %d", m.index)
		require.Equal(g.t, lead.machine().state(), m.machine().state(), "member %d", m.index)
	}
}

// storedEntry returns the record of an accepted entry as the log returns it.
func storedEntry(e paxos.Entry, commit paxos.Slot) Record { return entryRecord(e, commit).Joined() }
