package route

import (
	"bytes"
	"context"
	"time"
)

// busyInterval is the time between two questions to a member that is late with a reply. It is
// shorter than the time for which INFO shows a long command.
const busyInterval = 500 * time.Millisecond

// attemptContext returns the context of an attempt. It lasts beyond the deadline while
// addr leads this group. A leader has a timeout of its own, and takes longer only while it
// works through a backlog.
func (d *delivery) attemptContext(addr string) (ctx context.Context, end func()) {
	return d.router.patience(addr, d.until, func(ctx context.Context) {
		for v := d.router.View(); v.Known && v.LeaderAddr == addr && ctx.Err() == nil; v = d.router.View() {
			select {
			case <-v.changed:
			case <-ctx.Done():
			}
		}
	})
}

// patience returns a context for the wait for a member's reply. It ends when the deadline has
// passed, linger has returned, and the member no longer waits for a long command.
func (rt *Router) patience(addr string, deadline time.Time, linger func(context.Context)) (ctx context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	timer := time.AfterFunc(time.Until(deadline), func() {
		linger(ctx)
		for rt.waitsForLongCommand(ctx, addr) {
			select {
			case <-time.After(busyInterval):
			case <-ctx.Done():
			}
		}
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

func (rt *Router) waitsForLongCommand(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	v, err := rt.forwardLinks.call(ctx, addr, [][]byte{[]byte("INFO"), []byte("diskv")})
	return err == nil && bytes.Contains(v.Str, []byte("\nlong_command:1"))
}
