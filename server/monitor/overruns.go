package monitor

import (
	"sync/atomic"
	"time"

	"diskv/internal/health"
)

// overruns counts the commands that were refused for their time or their working memory.
type overruns struct {
	total atomic.Uint64
	last  atomic.Pointer[time.Time]
}

// CountOverrun counts such a command.
func (m *Metrics) CountOverrun() {
	m.overruns.total.Add(1)
	m.overruns.last.Store(new(time.Now()))
}

func (o *overruns) recent() bool {
	last := o.last.Load()
	return last != nil && time.Since(*last) < health.OverrunMemory
}

// Troubles reports whether the recent fsyncs were slow, and whether a recent command has exceeded a limit.
func (m *Metrics) Troubles() (slowSyncs, overLimit bool) {
	return m.syncsAreSlow.Load(), m.overruns.recent()
}
