package stats

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Latency keeps the slowest command of each second, if it reaches a threshold.
type Latency struct {
	Threshold atomic.Int64 // ms; 0: disabled

	mu      sync.Mutex
	spikes  []Spike // oldest first
	highest int64   // ms
}

// Spike is the highest latency of one second.
type Spike struct {
	At     int64 // s since the Unix epoch
	Millis int64
}

const maxSpikes = 160

// Note records the latency of a command.
func (l *Latency) Note(took time.Duration) {
	ms := took.Milliseconds()
	if least := l.Threshold.Load(); least == 0 || ms < least {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.highest = max(l.highest, ms)
	if n, now := len(l.spikes), time.Now().Unix(); n > 0 && l.spikes[n-1].At == now {
		l.spikes[n-1].Millis = max(l.spikes[n-1].Millis, ms)
	} else {
		l.spikes = append(l.spikes[n/maxSpikes:], Spike{now, ms})
	}
}

// Spikes returns the spikes, the oldest first, and the highest latency in ms.
func (l *Latency) Spikes() (spikes []Spike, highest int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.spikes), l.highest
}

// Reset forgets the spikes, and reports whether there were any.
func (l *Latency) Reset() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	had := len(l.spikes) > 0
	l.spikes, l.highest = nil, 0
	return had
}
