package node

import (
	"sync"
	"time"
)

// timer wakes the event loop.
type timer interface {
	// set replaces the time of the next expiry.
	set(after time.Duration)
	// wait waits for the expiry. It returns false after close.
	wait() bool
	close()
}

// runtimeTimer works on every system, and in virtual time.
type runtimeTimer struct {
	timer   *time.Timer
	closed  chan struct{}
	closing sync.Once
}

func newRuntimeTimer() *runtimeTimer {
	return &runtimeTimer{timer: time.NewTimer(never), closed: make(chan struct{})}
}

func (t *runtimeTimer) set(after time.Duration) { t.timer.Reset(after) }

func (t *runtimeTimer) wait() bool {
	select {
	case <-t.timer.C:
		return true
	case <-t.closed:
		return false
	}
}

func (t *runtimeTimer) close() { t.closing.Do(func() { close(t.closed) }) }
