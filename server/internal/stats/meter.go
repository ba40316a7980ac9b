package stats

import (
	"sync"
	"time"
)

// Flow holds amounts of commands and bytes: totals, or rates per second.
type Flow struct{ Commands, BytesIn, BytesOut float64 }

// Meter derives rates from totals.
type Meter struct {
	mu     sync.Mutex
	at     time.Duration // uptime of totals
	totals Flow
	rates  Flow
}

// Sample takes the totals at an uptime. The rates then cover the time since the last sample.
func (m *Meter) Sample(now time.Duration, totals Flow) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now <= m.at {
		return
	}
	rate := func(total, before float64) float64 { return max(total-before, 0) / (now - m.at).Seconds() } // a reset may interleave
	m.rates = Flow{rate(totals.Commands, m.totals.Commands), rate(totals.BytesIn, m.totals.BytesIn), rate(totals.BytesOut, m.totals.BytesOut)}
	m.at, m.totals = now, totals
}

// Rates returns the amounts per second between the last two samples.
func (m *Meter) Rates() Flow {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rates
}

// reset follows a reset of the totals.
func (m *Meter) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals, m.rates = Flow{}, Flow{}
}
