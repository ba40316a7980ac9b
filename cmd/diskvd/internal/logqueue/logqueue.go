// Package logqueue keeps a log that nobody reads from stopping its program.
//
// A write to a full pipe blocks until its reader returns. The event loop of a member logs each election, and the proxy each
// failover, so a stuck collector of logs would stop both just when they are needed. So a goroutine writes the lines, and a
// bounded queue keeps them meanwhile. While the sink is well, a writer waits for its line, so that a crash loses none.
package logqueue

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// maxBytes bounds the lines that wait. Further ones are lost.
	maxBytes = 1 << 20
	// patience is the time for which a writer waits for its line. A slower sink gets no such wait until it has been quick again.
	patience = 5 * time.Millisecond
	// flushTime is the longest wait of [Queue.Flush].
	flushTime = time.Second
)

// Queue passes lines to a sink, in order. It is safe for concurrent use.
type Queue struct {
	sink   io.Writer
	onLoss func(lines int)

	mu    sync.Mutex
	lines [][]byte
	bytes int
	lost  int           // lines, since the last call of onLoss
	slow  bool          // the last write has exceeded the patience
	empty chan struct{} // closes when all lines are written; nil: they are
}

// New returns an empty queue. It calls onLoss when the sink works again after lines were lost. That function may write.
func New(sink io.Writer, onLoss func(lines int)) *Queue {
	return &Queue{sink: sink, onLoss: onLoss}
}

// Write queues a line, or drops it. It never fails, because a program has no other place to report that.
func (q *Queue) Write(line []byte) (int, error) {
	empty := q.push(line)
	if empty != nil && !closesWithin(empty, patience) {
		q.mu.Lock()
		q.slow = true
		q.mu.Unlock()
	}
	return len(line), nil
}

// push queues a line, and returns the channel for which its writer should wait, or nil.
func (q *Queue) push(line []byte) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= maxBytes {
		q.lost++
		return nil
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.bytes += len(line)
	if q.empty == nil {
		q.empty = make(chan struct{})
		go q.drain()
	}
	if q.slow {
		return nil
	}
	return q.empty
}

// drain writes lines until none is left.
func (q *Queue) drain() {
	q.mu.Lock()
	for len(q.lines) > 0 {
		line := q.lines[0]
		q.lines[0] = nil
		q.lines = q.lines[1:]
		q.mu.Unlock()
		begun := time.Now()
		_, _ = q.sink.Write(line) // a closed pipe loses it
		q.mu.Lock()
		q.bytes -= len(line)
		q.slow = time.Since(begun) > patience
	}
	close(q.empty)
	q.empty = nil
	lost := q.lost
	q.lost = 0
	q.mu.Unlock()
	if lost > 0 {
		q.onLoss(lost)
	}
}

// Flush waits until all lines are written, but at most for a second.
func (q *Queue) Flush() {
	q.mu.Lock()
	empty := q.empty
	q.mu.Unlock()
	if empty != nil {
		closesWithin(empty, flushTime)
	}
}

func closesWithin(c <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-c:
		return true
	case <-timer.C:
		return false
	}
}
