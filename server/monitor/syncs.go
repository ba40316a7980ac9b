package monitor

import (
	"sync"
	"time"
)

// syncWindow is the least number of syncs that count as recent. A count suits better than
// a time, because an idle member makes no syncs.
const syncWindow = 1000

// recentSyncs remembers the histogram of all syncs at the start of the last two windows.
type recentSyncs struct {
	mu           sync.Mutex
	count        int
	older, newer Distribution
}

// note counts a sync that all contains.
func (r *recentSyncs) note(all *histogram) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if r.count == syncWindow {
		r.count, r.older, r.newer = 0, r.newer, all.read()
	}
}

// Syncs describes the syncs of the log.
type Syncs struct {
	Count    uint64        // since the start
	Time     time.Duration // their total
	Recent   uint64
	P50, P99 time.Duration // of the recent ones
}

// Syncs returns the present numbers of the syncs.
func (m *Metrics) Syncs() Syncs {
	m.recentSyncs.mu.Lock()
	defer m.recentSyncs.mu.Unlock()
	all := m.syncTime.read()
	recent := all.since(&m.recentSyncs.older)
	return Syncs{Count: all.count, Time: time.Duration(all.sum), Recent: recent.count, P50: recent.time(0.5), P99: recent.time(0.99)}
}
