package replicas

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/feedqueue"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
	"diskv/server/route"
)

// queueShare is the divisor of --max-memory for the queue, as for the messages that wait for subscribers.
const queueShare = 32

// maxQueue leaves most of the replica's queue to writes, so that messages never cause their refusal.
const maxQueue = 32 << 20

// Messages logs the plain messages of this member's clients while the feed is on; see [feedqueue]. No publisher waits for that.
// A message is dropped if the disk is low, if the queue is full, or if the group has no leader for as long as a write would wait.
//
// Invariant: the batches enter the log in the order of the queue, each at most once.
type Messages struct {
	node   *node.Node
	router *route.Router

	wanted   atomic.Bool // by the state, as of the last round
	waiting  atomic.Bool // the queue has a batch
	dropped  atomic.Int64
	forwards chan *loggedBatch // capacity 1

	mu    sync.Mutex
	queue *feedqueue.Queue

	ahead *loggedBatch // later batches could overtake it, so they wait; nil: none. Only the loop uses it.
}

func newMessages(n *node.Node, router *route.Router) *Messages {
	limit := min(n.Options().MaxMemoryBytes/queueShare, maxQueue)
	return &Messages{node: n, router: router, forwards: make(chan *loggedBatch, 1), queue: feedqueue.New(limit)}
}

// Add queues a copy of a message, if the feed wants it. It never blocks.
func (m *Messages) Add(p kv.Publication) {
	if !m.wanted.Load() {
		return
	}
	if _, low := m.node.LowDisk(); low {
		m.dropped.Add(1)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before, waited := m.queue.Due()
	added := m.queue.Add(m.node.Uptime(), p.Scope == kv.ToShard, p.Channel, p.Payload)
	if !added {
		m.dropped.Add(1)
		return
	}
	m.waiting.Store(true)
	if due, _ := m.queue.Due(); !waited || due < before {
		m.node.Post(func(*replica.Replica) {}) // the round sets its timer
	}
}

// Dropped returns the number of messages that may have missed the feed.
func (m *Messages) Dropped() int64 { return m.dropped.Load() }

// Submit passes the waiting messages to the log. The loop calls it before it submits the writes of a client, so that the messages
// share their fsync, and precede those of a later script.
func (m *Messages) Submit(r *replica.Replica) {
	for m.waiting.Load() && m.ahead == nil {
		b := m.take()
		if !r.Serves() {
			m.ahead = b
			m.forwards <- b
			return
		}
		command := b.command()
		if r.Splits(command.Size()) {
			m.ahead = b
		}
		r.Submit(b, command.Append(nil))
	}
}

func (m *Messages) take() *loggedBatch {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := &loggedBatch{m.queue.Take(), m}
	_, waits := m.queue.Due()
	m.waiting.Store(waits)
	return b
}

// BeginRound submits the messages that have waited for a write in vain. Only the loop calls it.
func (m *Messages) BeginRound(r *replica.Replica) {
	if due, ok := m.due(); ok && due <= m.node.Uptime() {
		m.Submit(r)
	}
}

// endRound follows the state, and asks for a round at the end of that wait.
func (m *Messages) endRound(s *kv.Store) {
	if wanted := s.ReplicatesMessages(); wanted != m.wanted.Load() {
		m.wanted.Store(wanted)
	}
	if due, ok := m.due(); ok {
		m.node.TickBy(due)
	}
}

// due is [feedqueue.Queue.Due] for the loop. ok is also false while a batch is ahead.
func (m *Messages) due() (at time.Duration, ok bool) {
	if !m.waiting.Load() || m.ahead != nil {
		return 0, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Due()
}

// Run forwards the batches of a member that cannot submit them, such as one that lags, until closed is closed.
func (m *Messages) Run(closed <-chan struct{}) {
	for {
		select {
		case <-closed:
			return
		case b := <-m.forwards:
			logged := false
			p, _ := kv.Prepare(b.Args) // always valid
			p.Command.User = kv.Member
			m.router.Forward([]*kv.Prepared{&p}, func(_ int, v resp.Value) { logged = v.Err() == nil })
			m.node.Post(func(*replica.Replica) { m.end(b, logged) })
		}
	}
}

// end takes the outcome of a batch. It runs on the loop.
func (m *Messages) end(b *loggedBatch, logged bool) {
	if !logged {
		m.dropped.Add(int64(b.Messages()))
	}
	if m.ahead == b {
		m.ahead = nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.Release(b.Batch)
}

// loggedBatch is a batch on its way to the log, and the token of its command.
type loggedBatch struct {
	*feedqueue.Batch
	from *Messages
}

func (b *loggedBatch) command() *kv.Command { return &kv.Command{User: kv.Member, Args: b.Args} }

// Finish implements [node.Request].
func (b *loggedBatch) Finish(reply replica.Reply) {
	b.from.end(b, reply.Outcome == replica.Done && !bytes.HasPrefix(reply.Data, []byte("-")))
}
