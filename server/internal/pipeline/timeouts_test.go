package pipeline

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server/node"
)

func TestLongWaitsEndTogetherAndNeverEarly(t *testing.T) {
	for now := time.Millisecond; now <= timeoutGrid; now += time.Millisecond {
		require.Equal(t, time.Second+timeoutGrid, now+onGrid(now, time.Second))
		require.Equal(t, 100*time.Millisecond, onGrid(now, 100*time.Millisecond))
	}
}

// silentLoop counts barriers, and answers none.
type silentLoop struct {
	started  time.Time
	barriers atomic.Int64
	done     chan struct{}
}

func (l *silentLoop) Post(...node.Input) bool { return l.barriers.Add(1) > 0 }
func (l *silentLoop) Done() <-chan struct{}   { return l.done }
func (l *silentLoop) Uptime() time.Duration   { return time.Since(l.started) }

func TestWaitsShareABarrierThatBeginsAfterTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop := &silentLoop{started: time.Now(), done: make(chan struct{})}
		defer close(loop.done)
		ts := &timeouts{loop: loop, pending: make(map[time.Duration]*timeout)}
		join := func(ms time.Duration) *timeout { return ts.join(loop.started.Add(ms * time.Millisecond)) }
		barriersAt := func(ms time.Duration) int64 {
			time.Sleep(ms*time.Millisecond - loop.Uptime())
			synctest.Wait()
			return loop.barriers.Load()
		}
		first, served := join(960), join(1000)
		require.Same(t, first, served)
		ts.leave(served)
		ts.leave(join(2000))
		require.Zero(t, barriersAt(999))
		require.EqualValues(t, 1, barriersAt(1000))

		require.NotSame(t, first, join(1000), "its barrier has begun")
		require.EqualValues(t, 2, barriersAt(3000), "none for the wait that has left")
		require.Empty(t, ts.pending)
		select {
		case <-first.ended:
			require.Fail(t, "a timeout has ended without its barrier")
		default:
		}
	})
}
