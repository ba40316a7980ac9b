package sim

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/tracking"
	"diskv/kv"
	"diskv/replica"
	"diskv/shard"
)

// caches are the client-side caches at one process. Each client tracks its keys there as after CLIENT TRACKING ON,
// every second one with NOLOOP, and keeps the counters and registers that it reads. The caches only listen, so they
// change no run.
//
// After each step no cache may have a key whose later change the member has applied, or whose shard has left.
// At a member that has long been without a leader, any key may have changed elsewhere, so the caches must be empty.
type caches struct {
	table    *tracking.Table
	byClient []*cache      // nil before the client's first request
	executed []*attempt    // in this step
	led      bool          // the member had a leader at the beginning of this step
	ledAt    time.Duration // when the member last had a leader
	leaders  uint64        // its changes of the leader until then
}

// cache is the cache of one client, and its connection.
type cache struct {
	tracker *tracking.Tracker
	noLoop  bool
	keys    map[string]logPosition // of the read
	queue   []*push.Message        // follow the replies of this step
}

// logPosition is a slot, and the number of a command in it.
type logPosition struct {
	slot    uint64
	command int
}

func (p logPosition) before(q logPosition) bool {
	return p.slot < q.slot || p.slot == q.slot && p.command < q.command
}

// Push implements tracking.Conn.
func (c *cache) Push(m *push.Message) bool {
	c.queue = append(c.queue, m)
	return true
}

// Oldest implements tracking.Conn. No message outlasts its step.
func (*cache) Oldest() *push.Message { return nil }

// Drop implements tracking.Conn.
func (*cache) Drop() { panic("a client without prefixes or waiting messages has lost its connection") }

// track turns tracking on for the client of an attempt, before its request.
func (n *node) track(a *attempt) {
	cs, id := &n.caches, a.client.id
	if n.machine().store == nil {
		return
	}
	if cs.table == nil {
		cs.table = tracking.NewTable(new(atomic.Int64), func() int64 { return trackedBytes }, new(tracking.Counts))
	}
	if id >= len(cs.byClient) {
		cs.byClient = append(cs.byClient, make([]*cache, id+1-len(cs.byClient))...)
	}
	if cs.byClient[id] == nil {
		c := &cache{noLoop: id%2 == 0, keys: make(map[string]logPosition)}
		c.tracker, cs.byClient[id] = tracking.NewTracker(c), c
		cs.table.Add(trackedStore{n.machine().store}, c.tracker, tracking.Options{Target: c, NoLoop: c.noLoop})
	}
}

// Executing implements replica.CommandTracer.
func (m keyMachine) Executing(token any) (wanted bool) {
	table, ok := m.store.Observed().(*tracking.Table)
	if a, isAttempt := token.(*attempt); ok && isAttempt {
		token = cachedAttempt{a, m.machine}
	}
	return ok && table.Executing(token)
}

// cachedAttempt is an attempt that a machine is about to execute.
type cachedAttempt struct {
	*attempt
	at *machine
}

// Executing implements tracking.Request.
func (a cachedAttempt) Executing() (tr *tracking.Tracker, keys [][]byte, cached bool) {
	cs, op := &a.at.node.caches, a.op
	c := cs.byClient[a.client.id]
	a.readAt = logPosition{a.at.slot, math.MaxInt}
	if !a.reads() {
		a.readAt.command = a.at.commands + 1
		// With NOLOOP nobody tells it of its own write, which may be an attempt that it has given up.
		delete(c.keys, op.key)
		cs.executed = slices.DeleteFunc(cs.executed, func(read *attempt) bool { return read.client == a.client && read.op.key == op.key })
	}
	switch {
	case !op.hasVersions():
	case op.verb == verbGet && a.reads(), op.verb == verbTransact && a.phase == phaseGet:
		keys, cached = [][]byte{[]byte(op.key)}, true
	case op.verb == verbTransact && a.phase == phaseExec && !op.once: // it reads the key after its write
		cached = true
	}
	if cached {
		cs.executed = append(cs.executed, a.attempt)
	}
	return c.tracker, keys, cached
}

// serveCaches passes the replies and invalidations of a step to the caches, and checks them.
func (n *node) serveCaches(replies []replica.Reply, st *replica.Status, now time.Duration) {
	cs := &n.caches
	if cs.led || st.HasLeader || st.LeaderChanges != cs.leaders || cs.table == nil {
		cs.ledAt, cs.leaders = now, st.LeaderChanges
	}
	cs.led = st.HasLeader
	if cs.table == nil {
		return
	}
	_, led, _ := n.rep.Leader()
	cs.table.EndRound(n.rep, trackedStore{n.machine().store}, led, now)
	for _, r := range replies {
		a, _ := r.Token.(*attempt)
		if slices.Contains(cs.executed, a) && r.Outcome == replica.Done && len(r.Data) > 0 && !isError(r.Data) && (a.reads() || r.Data[0] == '*') {
			cs.byClient[a.client.id].keys[a.op.key] = a.readAt
		}
	}
	cs.executed = cs.executed[:0]
	for id, c := range cs.byClient {
		if c != nil {
			c.takeInvalidations(n.w)
			n.checkCache(id, c, now-cs.ledAt > 2*n.rep.ElectionTimeout())
		}
	}
}

func (c *cache) takeInvalidations(w *group) {
	for _, m := range c.queue {
		if m.Body == nil {
			clear(c.keys)
			continue
		}
		for _, key := range must(parseReply(m.Body)).Elems {
			if _, held := c.keys[string(key.Str)]; held {
				w.mark("cached key invalidated")
				delete(c.keys, string(key.Str))
			}
		}
	}
	c.queue = c.queue[:0]
}

// checkCache fails the run if a cache keeps an old value.
func (n *node) checkCache(client int, c *cache, leaderless bool) {
	m := n.machine()
	for key, read := range c.keys {
		switch next, changed := n.w.check.versions.after(key, read); {
		case leaderless:
			n.w.fail("client %d keeps %s in its cache, although member %v has long had no leader", client, key, n)
		case changed && (next.slot < m.slot || next.slot == m.slot && !m.open):
			n.w.fail("client %d keeps %s of slot %d in its cache; it changed in slot %d, and member %v has applied slot %d", client, key, read.slot, next.slot, n, m.slot)
		case m.store.Sharded() && !m.paused && !m.store.Shards().ShardState(shard.Of([]byte(key))).Serves():
			n.w.fail("client %d keeps %s in its cache, although member %v no longer serves its shard", client, key, n)
		}
	}
}

// trackedStore implements [tracking.Store].
type trackedStore struct{ store *kv.Store }

func (s trackedStore) Observe(t *tracking.Table) {
	if t == nil {
		s.store.Observe(nil)
	} else {
		s.store.Observe(t)
	}
}

// trackedBytes is the memory of a tracking table. It evicts in the order of a map, which no seed repeats, so it must never be full.
const trackedBytes = 1 << 30
