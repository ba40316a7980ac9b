package memguard

import (
	"context"
	"runtime/debug"
	"sync/atomic"

	"diskv/internal/sys/memneed"
)

// cancelOptional cancels the optional work. It is nil while there is none.
var cancelOptional atomic.Pointer[context.CancelCauseFunc]

// Optional begins work that a command can do without. If the process outgrows its budget, the guard cancels the context with
// the cause [memneed.ErrShort]. The command calls end when it has dropped the memory of that work.
func Optional(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	cancelOptional.Store(&cancel)
	return ctx, func() {
		if ctx.Err() != nil {
			debug.FreeOSMemory()
		}
		cancelOptional.Store(nil)
		cancel(nil)
	}
}

// relieve cancels the optional work of a process that is over its budget, and returns the measurement. That work needs a
// moment to end, so it may use a part of the margin meanwhile.
func (w *watch) relieve() measurement {
	const grace = 8 << 20
	cancel := cancelOptional.Load() // first, or the measurement might count work that has ended
	m := w.measure()
	if cancel != nil && m.overBudget() {
		(*cancel)(memneed.ErrShort)
		m.own -= grace
	}
	return m
}
