package push

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// entryBytes is the memory of a place in a queue.
const entryBytes = 16

// Memory bounds the unsent messages of all clients. Above half of the limit, the owner must close the
// longest queues. At the limit every queue closes that has an unsent message and gets another.
type Memory struct {
	limit func() int64
	total atomic.Int64
	tight chan struct{}
}

// NewMemory returns an empty account with a limit in bytes, which may change.
func NewMemory(limit func() int64) *Memory {
	return &Memory{limit: limit, tight: make(chan struct{}, 1)}
}

// Bytes returns the memory of all queues. A shared message counts once.
func (m *Memory) Bytes() int64 { return m.total.Load() }

// Tight reports whether the queues take more than half of the limit.
func (m *Memory) Tight() bool { return m.total.Load() > m.limit()/2 }

// Tightened has an element after a message has found the memory tight.
func (m *Memory) Tightened() <-chan struct{} { return m.tight }

// Owner is the client of a queue. The queue calls it under its lock, so no method may block or use the queue.
// No call follows [Queue.Close]: a client that has closed its queue gets no new goroutine, for which
// a stopping server would no longer wait.
type Owner interface {
	// Backlogged reports whether a client with these unsent bytes must not get another message.
	Backlogged(bytes int64) bool
	// StartDrain starts the goroutine that sends the messages. It ends when [Queue.GoesOn] says so.
	StartDrain()
	// Overflowed reports that the queue has closed, so that the client must lose its connection.
	Overflowed()
}

// Queue holds the unsent messages of one client. It never drops one while it is open, because a cache would
// keep an old value. Any goroutine may use it, and at most one drains it.
type Queue struct {
	Memory *Memory
	Owner  Owner

	mu       sync.Mutex
	messages []*Message
	bytes    atomic.Int64 // of messages; changes under mu
	draining bool
	closed   bool
}

// Add queues a message, and reports whether the queue has taken it.
func (q *Queue) Add(m *Message) bool { return q.add(m, true) }

// AddUndrained is Add for a caller that will send the message itself, or call [Queue.Resume].
func (q *Queue) AddUndrained(m *Message) bool { return q.add(m, false) }

func (q *Queue) add(m *Message, drains bool) bool {
	all := q.Memory
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	if backlog := q.bytes.Load(); q.Owner.Backlogged(backlog) || backlog > 0 && all.total.Load() >= all.limit() {
		q.closed = true
		q.Owner.Overflowed()
		return false
	}
	q.messages = append(q.messages, m)
	q.bytes.Add(m.Size())
	if m.queues.Add(1) == 1 {
		all.total.Add(m.Size())
	}
	all.total.Add(entryBytes)
	if all.Tight() {
		select {
		case all.tight <- struct{}{}:
		default:
		}
	}
	if drains {
		q.startDrain()
	}
	return true
}

func (q *Queue) startDrain() {
	if !q.draining {
		q.draining = true
		q.Owner.StartDrain()
	}
}

// Pop removes the oldest message. It returns nil if there is none.
func (q *Queue) Pop() *Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 {
		return nil
	}
	m := q.messages[0]
	q.messages[0], q.messages = nil, q.messages[1:]
	if len(q.messages) == 0 {
		q.messages = nil
	}
	q.bytes.Add(-m.Size())
	q.Memory.total.Add(-entryBytes)
	if m.queues.Add(-1) == 0 {
		q.Memory.total.Add(-m.Size())
	}
	return m
}

// Oldest returns the next message, or nil.
func (q *Queue) Oldest() *Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) == 0 {
		return nil
	}
	return q.messages[0]
}

// Bytes returns the size of the queued messages.
func (q *Queue) Bytes() int64 { return q.bytes.Load() }

// GoesOn reports whether the draining goroutine has more to send. That goroutine must end otherwise, and
// also if it may not go on.
func (q *Queue) GoesOn(may bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.draining = may && len(q.messages) > 0
	return q.draining
}

// Resume has the waiting messages drained, unless that is under way.
func (q *Queue) Resume() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.messages) > 0 && !q.closed {
		q.startDrain()
	}
}

// Discard drops the queued messages.
func (q *Queue) Discard() {
	for m := q.Pop(); m != nil; {
		m = q.Pop()
	}
}

// Close drops the queued messages and all later ones. It reports whether the queue was open.
func (q *Queue) Close() bool {
	q.mu.Lock()
	open := !q.closed
	q.closed = true
	q.mu.Unlock()
	q.Discard()
	return open
}

// Sort puts the messages into the order of their causes. None passes a message without a moment.
func (q *Queue) Sort() {
	q.mu.Lock()
	defer q.mu.Unlock()
	start := len(q.messages)
	for start > 0 && q.messages[start-1].Caused != 0 {
		start--
	}
	slices.SortStableFunc(q.messages[start:], func(a, b *Message) int { return cmp.Compare(a.Caused, b.Caused) })
}

// BytesBefore returns the size of the first messages, as far as they were caused before a moment.
func (q *Queue) BytesBefore(moment Moment) (bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range q.messages {
		if m.Caused >= moment {
			break
		}
		bytes += m.Size()
	}
	return bytes
}
