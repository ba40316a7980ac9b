package stats

import (
	"sync"
	"time"
)

// Flow holds amounts of commands and bytes: totals, or rates per second.
type Flow struct{ Commands, BytesIn, BytesOut, FromSource, ToReplicas float64 }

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
	m.rates = Flow{
		rate(totals.Commands, m.totals.Commands), rate(totals.BytesIn, m.totals.BytesIn), rate(totals.BytesOut, m.totals.BytesOut),
		rate(totals.FromSource, m.totals.FromSource), rate(totals.ToReplicas, m.totals.ToReplicas),
	}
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

// LoopMeter derives rates from the totals of the event loop. It samples only when it is asked, because a
// timer would wake an idle loop.
type LoopMeter struct {
	mu        sync.Mutex
	at        time.Duration // uptime of the last sample
	rounds    uint64
	worked    time.Duration
	perSecond float64
	each      time.Duration
}

// Rates takes the totals at an uptime. It returns the rounds per second and their mean time between
// the last two samples, which are at least a second apart.
func (m *LoopMeter) Rates(now time.Duration, rounds uint64, worked time.Duration) (perSecond float64, each time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if rounds > m.rounds && (now >= m.at+time.Second || m.at == 0) {
		m.perSecond, m.each = float64(rounds-m.rounds)/(now-m.at).Seconds(), (worked-m.worked)/time.Duration(rounds-m.rounds)
		m.at = now
		m.rounds = rounds
		m.worked = worked
	}
	return m.perSecond, m.each
}
