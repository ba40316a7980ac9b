//go:build !linux || portable

package node

import (
	"sync"
	"time"
)

// timer is a timer of the runtime; see timer_linux.go for its methods.
type timer struct {
	timer  *time.Timer
	closed chan struct{}
	close  func()
}

func newTimer() (*timer, error) {
	t := &timer{timer: time.NewTimer(never), closed: make(chan struct{})}
	t.close = sync.OnceFunc(func() { close(t.closed) })
	return t, nil
}

func (t *timer) set(after time.Duration) { t.timer.Reset(after) }

func (t *timer) wait() bool {
	select {
	case <-t.timer.C:
		return true
	case <-t.closed:
		return false
	}
}
