package loop

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// rig is the smallest driver of a group: its network and its disks take no time, and a member runs a
// round only for an input, or when it has asked for one.
type rig struct {
	t       *testing.T
	now     time.Duration
	members []*member
	drops   func(paxos.Envelope) bool // chooses the messages that get lost; nil: none
}

// setup describes the members of a rig.
type setup struct {
	size    int // 0: 1
	service paxos.Service
	options replica.Options
	config  func(paxos.ReplicaID, *Config) // may be nil
}

type member struct {
	*Loop
	rig    *rig
	r      *replica.Replica
	facts  Facts
	inputs []func(*replica.Replica)
	dueAt  time.Duration

	// All that the rounds have left to the driver.
	requests []migrate.Request
	events   []string
	outgrown bool
}

const tick = 10 * time.Millisecond

// newRig returns a group that has a leader, and its feature level if it is a plain one.
func newRig(t *testing.T, s setup) *rig {
	t.Helper()
	g := &rig{t: t}
	size := max(s.size, 1)
	s.options.UpgradeDelay = time.Millisecond
	s.options.SnapshotMinBytes = 1 << 40
	for i := range paxos.ReplicaID(size) {
		r, err := replica.New(replica.Config{
			Options: s.options, Machine: datadir.NewMachine(s.service, 1), Rand: rand.New(rand.NewPCG(uint64(i), 1)),
			Addresses: []string{"a:1", "b:1", "c:1"}[:size],
			Identity: replica.Identity{
				Group: 1, Index: i, Size: size, Service: s.service, Phase: replica.PhaseForming,
				Incarnation: paxos.Incarnation{Nonce: uint64(i) + 1}, Boot: 1, BootID: uint64(i) + 1,
			},
		})
		require.NoError(t, err)
		t.Cleanup(r.Close)
		c := Config{Tick: tick, Mover: migrate.Options{Group: 1}}
		if s.service == paxos.ServiceShardmaster {
			c.Masters = func(r *replica.Replica) *master.Machine { return r.Machine().(datadir.Configs).Machine }
		} else {
			c.Store = func(r *replica.Replica) *kv.Store { return r.Machine().(datadir.Store).Store }
		}
		if s.config != nil {
			s.config(i, &c)
		}
		g.members = append(g.members, &member{Loop: New(r, c), rig: g, r: r, facts: Facts{WaiterBytes: 1 << 20}})
		r.Start(g.clock())
	}
	g.run(4 * time.Second)
	require.NotNil(t, g.leader())
	return g
}

func (g *rig) clock() replica.Time { return replica.Time{Mono: g.now, Wall: 1.7e18 + int64(g.now)} }

// leader returns nil if no member leads.
func (g *rig) leader() *member {
	for _, m := range g.members {
		if m.round.leading() {
			return m
		}
	}
	return nil
}

func (g *rig) follower() *member {
	return g.members[slices.IndexFunc(g.members, func(m *member) bool { return !m.round.leading() })]
}

// until runs rounds until done returns true, or a time has passed. It returns false in the second case.
func (g *rig) until(limit time.Duration, done func() bool) bool {
	const roundTime = time.Microsecond
	for end := g.now + limit; !done(); {
		m := slices.MinFunc(g.members, func(a, b *member) int { return int(a.dueAt - b.dueAt) })
		if m.dueAt > end {
			g.now = max(g.now, end)
			return false
		}
		g.now = max(g.now, m.dueAt) + roundTime
		m.runRound()
	}
	return true
}

func (g *rig) run(d time.Duration) { g.until(d, func() bool { return false }) }

func (m *member) put(in func(*replica.Replica)) {
	m.inputs = append(m.inputs, in)
	m.dueAt = min(m.dueAt, m.rig.now)
}

// input runs a round with an input.
func (m *member) input(in func()) {
	m.put(func(*replica.Replica) { in() })
	m.runRound()
}

func (m *member) runRound() {
	inputs := m.inputs
	m.inputs = nil
	m.dueAt = never
	m.Begin(m.rig.clock(), m.facts)
	for _, in := range inputs {
		in(m.r)
	}
	out := m.Output()
	m.Follow(&out)
	m.carryOut(&out)
	next := m.End()
	m.dueAt = min(m.dueAt, next.At, m.r.NextTick(tick))
	if next.Again || out.More {
		m.dueAt = m.rig.now
	}
	m.requests = append(m.requests, next.Requests...)
	for _, e := range next.Events {
		m.events = append(m.events, e.Text)
	}
	m.outgrown = m.outgrown || next.Outgrown
}

func (m *member) carryOut(out *replica.Output) {
	if sync := out.Sync; len(out.Records) > 0 {
		m.put(func(r *replica.Replica) { r.LogDurable(sync) })
	}
	for _, e := range slices.Concat(out.Messages, out.AfterSync) {
		if m.rig.drops != nil && m.rig.drops(e) {
			continue
		}
		m.rig.members[e.To].put(func(r *replica.Replica) { r.Receive(e) })
	}
	for _, reply := range out.Replies {
		if token, ok := reply.Token.(interface{ Finish(replica.Reply) }); ok {
			token.Finish(reply)
		}
	}
	if out.Identity != nil {
		m.put((*replica.Replica).IdentityStored)
	}
	if out.Peers != nil {
		m.put(func(r *replica.Replica) { r.PeersStored(nil) })
	}
}

func (m *member) store() *kv.Store { return m.look().store }

// call is the token of a client's command.
type call struct {
	reply string
	done  bool
}

func (c *call) Finish(reply replica.Reply) {
	c.reply = strings.TrimSpace(string(reply.Data))
	c.done = reply.Outcome != replica.Blocked
}

func bytesOf(words ...string) (args [][]byte) {
	for _, w := range words {
		args = append(args, []byte(w))
	}
	return args
}

func encode(words ...string) []byte { return (&kv.Command{Args: bytesOf(words...)}).Append(nil) }

// submit begins a command.
func (m *member) submit(command []byte) *call {
	c := new(call)
	m.put(func(r *replica.Replica) { r.Submit(c, command) })
	return c
}

// await returns the reply of a command.
func (g *rig) await(c *call) string {
	g.t.Helper()
	require.True(g.t, g.until(time.Second, func() bool { return c.done }), "no reply")
	return c.reply
}

// do runs a command through the log, and returns its reply.
func (m *member) do(words ...string) string {
	m.rig.t.Helper()
	return m.rig.await(m.submit(encode(words...)))
}

// fill adds hashes, each with a field t of so many tags.
func (m *member) fill(keys, tags string) {
	m.rig.t.Helper()
	require.Equal(m.rig.t, ":1", m.do("EVAL", "for i = 1, ARGV[1] do redis.call('HSET', i, 't', ('a,'):rep(ARGV[2])) end return 1", "0", keys, tags))
}
