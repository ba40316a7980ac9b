package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"

	"diskv/internal/redis/backlog"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/master"
)

// state is the replicated state: a key/value store, or the configs of the shardmasters.
type state interface {
	Begin(slot uint64, logTime int64)
	Apply(dst, command []byte) []byte
	Query(dst []byte, now int64, query []byte) (reply []byte, ok bool)
	Bytes() int64
	Memory() int64
	LimitMemory(bytes int64)
	SetWallOffset(ns int64)
	Digest() [sha256.Size]byte
}

// machine wraps a state with an observer. It adds every applied slot to a hash of the whole
// history. Snapshots include this hash.
type machine struct {
	state
	store   *kv.Store       // set in groups with keys
	masters *master.Machine // set in the group of shardmasters
	check   *checker
	node    *node

	// The state of shard migration, as the store reports it.
	migration kv.Migration
	version   uint64
	config    *shard.Config

	slot     uint64
	logTime  int64
	history  uint64 // hash of everything up to slot
	open     bool   // the batch at slot may continue
	commands int    // applied in that batch
	steps    bool   // that batch takes a step of an index

	carrier   *request // whose riders have run since the last command
	owesStall bool     // see checkEnd

	work      int64  // see cost
	limit     int64  // on memory
	before    extent // of the store before the present command
	cache     bool   // before the present command, the state left that limit to the leader
	deviation uint64 // see miscompute
	evicted   int64  // keys, up to the last command

	progress progress
	paused   bool   // within a command or a query
	vacant   bool   // see DropKeys
	supplied int    // values that the replica has not released
	spent    int64  // work of the last command, as the store counts it
	upload   []byte // see uploadOf

	fed backlog.Position // the history has the feed up to here

	unsaved  int64    // work of the commands since the last image
	deletion deletion // the last mass deletion
}

// Effects implements replica.Digester. The call ends a slot, so the observer compares its
// result with those of the other members.
func (m *machine) Effects() uint64 {
	effects := m.deviation
	if m.open && m.steps && m.commands == 0 {
		m.node.w.mark("members: empty batch takes a step of an index")
	}
	m.open, m.commands, m.deviation = false, 0, 0
	m.checkStall()
	if m.store != nil {
		m.mixFeed()
	}
	m.check.applied(m.node, paxos.Slot(m.slot), m.history)
	if m.slot%32 == 0 {
		m.compare()
	}
	if m.store != nil {
		effects += m.store.Effects()
	}
	return effects
}

func newMachine(n *node) *machine {
	m := &machine{check: n.w.check, node: n}
	switch n.disk.id.Service {
	case paxos.ServiceShardmaster:
		m.masters = master.New()
	case paxos.ServiceSharded:
		m.store = kv.NewSharded(n.w.id)
	default:
		m.store = kv.New()
	}
	if m.store != nil {
		m.store.Values().Attach(n.valueConfig())
	}
	m.observe()
	return m
}

// observe connects the machine to its state.
func (m *machine) observe() {
	if m.masters != nil {
		m.state = m.masters
		return
	}
	m.state = m.store
	if b := m.store.Feed(); b != nil {
		m.fed = b.End()
	}
	m.look()
}

// look updates the state of shard migration from the store.
func (m *machine) look() {
	m.migration, m.version = m.store.Migration(), m.store.Shards().Version()
	m.config = m.migration.Config
}

// Begin implements replica.StateMachine.
func (m *machine) Begin(slot uint64, logTime int64) {
	m.requireWhole("begins a slot")
	if slot != m.slot+1 {
		m.node.w.fail("member %d applies slot %d after slot %d", m.node.id, slot, m.slot)
	}
	if logTime < m.logTime {
		m.node.w.fail("member %d: log time goes back at slot %d, from %d to %d", m.node.id, slot, m.logTime, logTime)
	}
	m.slot, m.logTime, m.open = slot, logTime, true
	m.check.begun = max(m.check.begun, paxos.Slot(slot))
	m.mix(slot)
	m.mix(uint64(logTime))
	m.markIndexSteps()
	m.state.Begin(slot, logTime)
}

// Apply implements replica.StateMachine.
func (m *machine) Apply(dst, command []byte) []byte {
	m.checkCarrier(command)
	m.commands++
	start, stalled := len(dst), m.store != nil && m.store.Stalled() != 0
	if !stalled {
		m.unsaved += m.cost(command)
		m.noteDeletion(command)
	}
	m.mix(hash(command))
	m.upload, m.cache = m.uploadOf(command), m.store != nil && m.store.LeaderEvicts()
	m.before = m.extent()
	spent, dropped := m.measure(func() { dst = m.state.Apply(dst, command) })
	m.spent = spent
	m.mix(hash(dst[start:]))
	switch {
	case dropped:
	case stalled:
		m.check.skipped(m)
	default:
		m.check.executed(m, command, dst[start:])
	}
	return dst
}

// keyMachine is the machine of a group with keys, whose members serve their own clients.
type keyMachine struct{ *machine }

// forReplica returns the machine with the interfaces that diskvd's machine of its kind has.
func (m *machine) forReplica() replica.StateMachine {
	if m.store == nil {
		return m
	}
	return keyMachine{m}
}

func (m *machine) self() *machine { return m }

// machineOf is the inverse of forReplica.
func machineOf(m replica.StateMachine) *machine { return m.(interface{ self() *machine }).self() }

// Origins implements replica.Numbering.
func (m keyMachine) Origins() *origin.Table { return m.store.Origins() }

// TakeSamples implements replica.Sampling.
func (m keyMachine) TakeSamples(more bool) []byte { return m.store.TakeSamples(more) }

// NoteSamples implements replica.Sampling.
func (m keyMachine) NoteSamples(list []byte, now int64) {
	m.requireWhole("notes samples")
	m.node.w.mark("members: samples of a follower's reads")
	m.store.NoteSamples(list, now)
}

// Query implements replica.StateMachine.
func (m *machine) Query(dst []byte, now int64, query []byte) ([]byte, bool) {
	return m.observeQuery(dst, query, func() ([]byte, bool) { return m.state.Query(dst, now, query) })
}

// observeQuery checks a query, which ask passes to the state.
func (m *machine) observeQuery(dst, query []byte, ask func() ([]byte, bool)) (reply []byte, ok bool) {
	m.cost(query)
	if m.open {
		m.node.w.fail("member %d reads in the middle of slot %d", m.node.id, m.slot)
	}
	if _, dropped := m.measure(func() { reply, ok = ask() }); dropped {
		return reply, ok
	}
	m.check.queried(m, query)
	if ok && outOfMemory(reply[len(dst):]) {
		m.check.refusedEarly(m, query)
	}
	if !ok && !m.node.led {
		m.node.w.mark("members: follower asks for the leader's time")
	} else if !ok {
		m.node.w.mark("time entry")
	} else if m.node.w.service == paxos.ServiceSharded && !wrongShard(reply[len(dst):]) {
		m.node.w.moves.read(m, m.check.commandOf(query))
	}
	return reply, ok
}

// Image implements replica.StateMachine.
func (m *machine) Image() replica.Image {
	m.requireWhole("takes an image")
	m.unsaved = 0
	i := &image{slot: m.slot, logTime: m.logTime, history: m.history}
	if m.masters != nil {
		i.Image = m.masters.Image()
	} else {
		i.Image = m.store.Image()
	}
	return i
}

func (m *machine) mix(v uint64) { m.history = scramble(m.history, v) }

// compare compares the state with those of the other members at the same slot.
func (m *machine) compare() {
	if m.store != nil && m.store.Values().Incomplete() {
		return
	}
	m.node.disk.values.readAs(observer, func() { m.check.state(m.node, paxos.Slot(m.slot), m.Digest()) })
}

// image is the image of a machine at one slot.
type image struct {
	replica.Image
	slot    uint64
	logTime int64
	history uint64
	level   release.Level // only of a survivor's state
}

// encodeSnapshot encodes a snapshot file:
//
//	slot u64 | log time i64 | digest u64 | wall offset i64 | level u64 | peak date, offset i64 | history u64 | state | records
func encodeSnapshot(h replica.SnapshotHeader, img *image) ([]byte, error) {
	if img.slot != uint64(h.Slot) || img.logTime != h.LogTime {
		return nil, fmt.Errorf("snapshot of slot %d at time %d has the header %+v", img.slot, img.logTime, h)
	}
	var b []byte
	for _, v := range []uint64{img.slot, uint64(h.LogTime), h.Digest, uint64(h.WallOffset), uint64(h.Level), uint64(h.PeakDate), uint64(h.PeakOffset), img.history} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = wire.AppendBytes(b, h.State)
	err := img.Records(func(rec []byte) error {
		b = wire.AppendBytes(b, rec)
		return nil
	})
	return b, err
}

// decodeSnapshot is the inverse of encodeSnapshot. It compares the state with those of the
// other members.
// It fails only if a search index needs a value that the disk does not give.
func decodeSnapshot(n *node, file []byte) (*replica.LoadedSnapshot, error) {
	r := wire.NewReader(file)
	h := replica.SnapshotHeader{
		Slot: paxos.Slot(r.Uint64()), LogTime: r.Int64(), Digest: r.Uint64(), WallOffset: r.Int64(), Level: release.Level(r.Uint64()),
		PeakDate: r.Int64(), PeakOffset: r.Int64(),
	}
	m := &machine{check: n.w.check, node: n, slot: uint64(h.Slot), logTime: h.LogTime, history: r.Uint64()}
	h.State = r.Bytes(len(file))
	next := func() ([]byte, error) {
		if r.Len() == 0 {
			return nil, io.EOF
		}
		return r.Bytes(len(file)), r.Err()
	}
	if n.w.service == paxos.ServiceShardmaster {
		m.masters = must(master.Restore(next))
	} else {
		store, err := kv.RestoreOn(n.valueConfig(), next)
		if errors.As(err, new(*cold.DamageError)) {
			return nil, err
		}
		m.store = must(store, err)
	}
	if m.store != nil && m.store.Stalled() != 0 {
		n.w.mark("members: snapshot of a stalled store loaded")
	}
	if m.store != nil && m.store.Origins().Unfinished() > 0 {
		n.w.mark("members: snapshot with pieces loaded")
	}
	if m.store != nil && m.store.StagedKeys() > 0 {
		n.w.mark("source: snapshot with a staged copy loaded")
	}
	m.observe()
	m.compare()
	return &replica.LoadedSnapshot{Header: h, Machine: m.forReplica()}, nil
}

// hash returns a hash of b that is the same in every process. It becomes part of snapshots,
// and so of the trace.
func hash(b []byte) uint64 {
	h := uint64(len(b))
	for ; len(b) >= 8; b = b[8:] {
		h = scramble(h, binary.LittleEndian.Uint64(b))
	}
	var tail [8]byte
	copy(tail[:], b)
	return scramble(h, binary.LittleEndian.Uint64(tail[:]))
}

// scramble adds v to the hash h.
func scramble(h, v uint64) uint64 {
	return bits.RotateLeft64((h^v)*0x9e3779b97f4a7c15, 29)
}
