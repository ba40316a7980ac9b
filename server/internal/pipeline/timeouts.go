package pipeline

import (
	"sync"
	"time"

	"diskv/replica"
	"diskv/server/internal/barrier"
)

// timeouts ends the waits of a member's blocked clients. Any goroutine may use it.
//
// The null after a timeout states that the keys are empty, which a deposed leader must not claim. So each timeout needs a barrier.
// Waits that end at the same time share one timer and one barrier, and each of them wakes once for both.
//
// Invariant: no wait joins a timeout whose barrier has begun, or that is due before its own time.
type timeouts struct {
	loop timeoutLoop

	mu      sync.Mutex
	pending map[time.Duration]*timeout // by uptime
}

type timeoutLoop interface {
	barrier.Loop
	Uptime() time.Duration
}

// timeout is the common end of some waits.
type timeout struct {
	at    time.Duration // uptime
	timer *time.Timer
	waits int // guarded by timeouts.mu

	ended     chan struct{} // closed at the outcome of the barrier
	confirmed bool          // the barrier has succeeded; valid after ended
}

// Long waits end at multiples of timeoutGrid, so that many share a timeout, and the consumers of streams the slot that follows
// it. An idle Redis ends its waits at the ticks of hz, every 100 ms.
const timeoutGrid, longWait = 50 * time.Millisecond, 500 * time.Millisecond

// onGrid returns the time from an uptime to the timeout of a wait that has some time left.
func onGrid(now, left time.Duration) time.Duration {
	if left < longWait || left > time.Hour { // the sum could overflow
		return left
	}
	return (now + left + timeoutGrid - 1).Truncate(timeoutGrid) - now
}

// join adds a wait to the timeout for its deadline. The caller must leave it.
func (ts *timeouts) join(deadline time.Time) *timeout {
	left := time.Until(deadline)
	now := ts.loop.Uptime() // second, so that the sum is never early
	left = onGrid(now, left)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.pending[now+left]
	if t == nil {
		t = &timeout{at: now + left, ended: make(chan struct{})}
		t.timer = time.AfterFunc(left, func() { ts.confirm(t) })
		ts.pending[t.at] = t
	}
	t.waits++
	return t
}

// leave undoes join. A timeout without waits costs no barrier.
func (ts *timeouts) leave(t *timeout) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t.waits--
	if t.waits == 0 {
		t.timer.Stop()
		ts.retire(t)
	}
}

// retire keeps further waits from joining a timeout. The caller holds mu.
func (ts *timeouts) retire(t *timeout) {
	if ts.pending[t.at] == t {
		delete(ts.pending, t.at)
	}
}

// confirm runs the barrier of a timeout that is due.
func (ts *timeouts) confirm(t *timeout) {
	ts.mu.Lock()
	ts.retire(t)
	ts.mu.Unlock()
	select {
	case reply := <-barrier.Begin(ts.loop):
		t.confirmed = reply.Outcome == replica.Done
		close(t.ended)
	case <-ts.loop.Done():
	}
}
