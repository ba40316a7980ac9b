package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// benchResult is an element of the JSON output of bench.
type benchResult struct {
	Command   string  `json:"command"`
	Requests  int     `json:"requests"`
	PerSecond float64 `json:"per_second"`
	P50       float64 `json:"p50_seconds"`
	P99       float64 `json:"p99_seconds"`
	Max       float64 `json:"max_seconds"`
}

// latencies keeps a uniform sample of the times of requests.
type latencies struct {
	mu      sync.Mutex
	count   int
	longest time.Duration
	sample  []time.Duration
}

const maxSample = 1 << 18

func (l *latencies) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count, l.longest = l.count+1, max(l.longest, took)
	if len(l.sample) < maxSample {
		l.sample = append(l.sample, took)
	} else if i := rand.IntN(l.count); i < maxSample {
		l.sample[i] = took
	}
}

// result needs at least one request.
func (l *latencies) result(command string, elapsed time.Duration) benchResult {
	slices.Sort(l.sample)
	percentile := func(p int) float64 { return l.sample[len(l.sample)*p/100].Seconds() }
	return benchResult{
		Command: command, Requests: l.count, PerSecond: float64(l.count) / elapsed.Seconds(),
		P50: percentile(50), P99: percentile(99), Max: l.longest.Seconds(),
	}
}
