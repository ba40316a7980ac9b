package monitor

import (
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// slowWindow is the time over which syncs are judged.
	slowWindow = 30 * time.Second
	// slowQuiet is the shortest time between two warnings.
	slowQuiet = time.Minute
)

// slowSyncs warns when the syncs of the log are slow. They are slow when more than one
// sync, and more than one in a hundred, exceeds the limit within a window.
type slowSyncs struct {
	limit  time.Duration
	dir    string // directory of the log
	logger *slog.Logger

	started    time.Time // start of the window; zero: no window yet
	before     Distribution
	slowBefore uint64
	said       time.Time // latest warning; zero: none

	are atomic.Bool // the syncs of the last window were slow
}

// look judges the syncs. The arguments count all syncs so far, and the slow ones among
// them.
func (w *slowSyncs) look(now time.Time, all Distribution, slow uint64) {
	if w.limit <= 0 || !w.started.IsZero() && now.Sub(w.started) < slowWindow {
		return
	}
	first, over := w.started.IsZero(), now.Sub(w.started)
	recent, slowNow := all.since(&w.before), slow-w.slowBefore
	w.started = now
	w.before = all
	w.slowBefore = slow
	if first {
		return
	}
	are := slowNow > 1 && slowNow*100 > recent.count
	w.are.Store(are)
	if !are || !w.said.IsZero() && now.Sub(w.said) < slowQuiet {
		return
	}
	w.said = now
	w.logger.Warn("fsyncs of the log are slow, and every write waits for them: check for other load on this disk, or move the directory to a faster one",
		"p99", recent.time(0.99).Round(100*time.Microsecond), "limit", w.limit, "slow", slowNow, "syncs", recent.count,
		"over", over.Round(time.Second), "dir", w.dir)
}
