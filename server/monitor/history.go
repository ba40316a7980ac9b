package monitor

import (
	"math"
	"sync"
	"time"

	"diskv/internal/sys/host"
	"diskv/kv"
	"diskv/server/node"
)

const (
	// sampleInterval is the time between two samples.
	sampleInterval = time.Second
	// samplesKept covers five minutes.
	samplesKept = 300
)

// history samples a node's numbers every second for /status.json.
type history struct {
	metrics *Metrics
	last    reading
	evicted int64 // the store's count at the last reading

	mu      sync.Mutex
	samples []sample // oldest first
}

// sample summarises one second. Rates are per second.
type sample struct {
	Time     int64    `json:"time"`     // end of the second, in ms since the Unix epoch
	Reads    float64  `json:"reads"`    // commands of clients that read keys
	Writes   float64  `json:"writes"`   // commands of clients that write keys
	Errors   float64  `json:"errors"`   // commands of clients answered with an error
	Commands *summary `json:"commands"` // duration of clients' commands in seconds; null: no commands
	Syncs    float64  `json:"syncs"`
	Sync     *summary `json:"sync"`    // duration of log syncs in seconds
	Commit   *summary `json:"commit"`  // duration of this leader's batches until they are applied, in seconds
	Batch    *summary `json:"batch"`   // commands in these batches
	Lag      *uint64  `json:"lag"`     // slots that the slowest follower has yet to accept; null: not known here
	Clients  int64    `json:"clients"` // connections at the end of the second
}

// summary holds two quantiles of one second.
type summary struct {
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
}

// up rounds up a summary of whole numbers, because quantiles lie between the bounds of
// a bucket.
func (s *summary) up() *summary {
	if s != nil {
		s.P50, s.P99 = math.Ceil(s.P50), math.Ceil(s.P99)
	}
	return s
}

// reading holds all counters at one time.
type reading struct {
	at                              time.Time
	reads, writes, errors           uint64
	forwardedReads, forwardedWrites uint64
	commands, sync, commit, size    Distribution
	processor                       time.Duration
	hits, misses                    int64 // CONFIG RESETSTAT resets them
	evicted                         int64 // while this member led
}

func (m *Metrics) read(now time.Time) reading {
	r := reading{at: now, processor: host.ProcessorTime(), sync: m.syncTime.read(), commit: m.commitTime.read(), size: m.batchCommands.read()}
	for spec, s := range m.commands {
		if s.latency.empty() && s.rejected.Load() == 0 || betweenMembers(spec) {
			continue
		}
		c := s.read()
		r.commands.add(&c.Latency)
		r.errors += c.Failed + c.Rejected
		switch {
		case spec.IsWrite():
			r.writes += c.Calls()
			r.forwardedWrites += s.forwarded.Load()
		case spec.Flags&kv.ReadOnly != 0:
			r.reads += c.Calls()
			r.forwardedReads += s.forwarded.Load()
		}
	}
	return r
}

// betweenMembers reports whether a command belongs to members and tools, not to applications.
func betweenMembers(s *kv.Spec) bool { return s.Group == "diskv" && s.Flags&kv.Admin != 0 }

// since summarises the time since an earlier reading.
func (r *reading) since(before *reading) sample {
	span := r.at.Sub(before.at).Seconds()
	rate := func(now, then uint64) float64 { return float64(now-then) / span }
	summarize := func(now, then *Distribution, unit float64) *summary {
		d := now.since(then)
		if d.count == 0 {
			return nil
		}
		return &summary{P50: d.Quantile(0.5) / unit, P99: d.Quantile(0.99) / unit}
	}
	return sample{
		Time:  r.at.UnixMilli(),
		Reads: rate(r.reads, before.reads), Writes: rate(r.writes, before.writes), Errors: rate(r.errors, before.errors),
		Commands: summarize(&r.commands, &before.commands, 1e6),
		Syncs:    rate(r.sync.count, before.sync.count), Sync: summarize(&r.sync, &before.sync, 1e6),
		Commit: summarize(&r.commit, &before.commit, 1e6), Batch: summarize(&r.size, &before.size, 1).up(),
	}
}

// take adds a sample.
func (h *history) take(now time.Time, s *node.Status) {
	r := h.metrics.read(now)
	r.hits = s.Hits
	r.misses = s.Misses
	r.evicted = h.last.evicted
	if s.Members != nil { // all members evict the same keys, so only the leader counts them
		r.evicted += max(s.Evicted-h.evicted, 0)
	}
	h.evicted = s.Evicted
	next := r.since(&h.last)
	h.last = r
	next.Clients = h.metrics.Clients.Load()
	for id := range s.Membership.Voters.All() {
		if lag, known := s.LagOf(int(id)); known && (next.Lag == nil || *next.Lag < lag) {
			next.Lag = &lag
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.samples) == samplesKept {
		copy(h.samples, h.samples[1:])
		h.samples = h.samples[:samplesKept-1]
	}
	h.samples = append(h.samples, next)
}

// after returns the samples after a time, in ms since the Unix epoch.
func (h *history) after(ms int64) []sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := []sample{} // an empty list in JSON
	for _, s := range h.samples {
		if s.Time > ms {
			out = append(out, s)
		}
	}
	return out
}
