package replicas

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/state/feedqueue"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/mempool"
	"diskv/server/node"
)

// Messages logs the plain messages that this member delivers as the leader; see [feedqueue]. No publisher waits for that.
// A message is dropped if the disk is low, if the pool lacks the memory, or if the member no longer leads.
//
// Each round proposes the queue before its inputs. So the messages share the fsync of the next write, and precede those of a later script.
type Messages struct {
	node   *node.Node
	memory *mempool.Pool

	wanted  atomic.Bool // by the state, as of the last round
	waiting atomic.Bool // the queue has a batch
	dropped atomic.Int64

	mu    sync.Mutex
	queue feedqueue.Queue
	wake  *time.Timer // begins a round if nothing else does; nil before the first message
}

func newMessages(n *node.Node) *Messages {
	return &Messages{node: n, memory: n.Reserve().Pool()}
}

// Wanted reports whether the feed wants plain messages, as far as this member has applied the log.
func (m *Messages) Wanted() bool { return m.wanted.Load() }

// Add queues a copy of a message. It never blocks.
func (m *Messages) Add(p kv.Publication) {
	if _, low := m.node.LowDisk(); low {
		m.dropped.Add(1)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	paid := m.memory.TryAdd(mempool.FeedMessages, mempool.Copies*feedqueue.Size(p.Channel, p.Payload))
	if !paid {
		m.dropped.Add(1)
		return
	}
	m.queue.Add(p.Scope == kv.ToShard, p.Channel, p.Payload)
	if waited := m.waiting.Swap(true); !waited {
		m.wake = time.AfterFunc(node.TickInterval, m.requestRound)
	}
}

func (m *Messages) requestRound() { m.node.Post(func(*replica.Replica) {}) }

// Dropped returns the number of messages that may have missed the feed.
func (m *Messages) Dropped() int64 { return m.dropped.Load() }

// Propose passes the waiting messages to the log. Only the loop calls it, before the inputs of a round.
func (m *Messages) Propose(r *replica.Replica) {
	if !m.waiting.Load() {
		return
	}
	for _, b := range m.take() {
		command := kv.Command{User: kv.Member, Args: b.Args}
		r.Propose(&proposedBatch{b, m}, command.Append(nil))
	}
}

func (m *Messages) take() []*feedqueue.Batch {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiting.Store(false)
	m.wake.Stop()
	return m.queue.Take()
}

// follow notes what the state wants. It runs on the loop.
func (m *Messages) follow(s *kv.Store) {
	if wanted := s.ReplicatesMessages(); wanted != m.wanted.Load() {
		m.wanted.Store(wanted)
	}
}

// proposedBatch is the token of a batch.
type proposedBatch struct {
	*feedqueue.Batch
	from *Messages
}

// Finish implements [node.Request].
func (b *proposedBatch) Finish(reply replica.Reply) {
	m := b.from
	if reply.Outcome != replica.Done || bytes.HasPrefix(reply.Data, []byte("-")) {
		m.dropped.Add(int64(b.Messages()))
	}
	m.memory.Add(mempool.FeedMessages, -mempool.Copies*b.Bytes)
}
