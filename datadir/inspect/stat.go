package inspect

import (
	"cmp"
	"encoding/json"
	"math/bits"
	"slices"
	"strings"
	"time"
)

// Stats summarises the load that produced a log.
type Stats struct {
	Batches  uint64 `json:"batches"`
	Commands uint64 `json:"commands"`
	Sessions uint64 `json:"in_sessions"` // commands that belong to a session
	// The histograms have powers of two as their bounds.
	CommandsPerBatch Histogram `json:"commands_per_batch"`
	BytesPerBatch    Histogram `json:"bytes_per_batch"`
	BytesPerCommand  Histogram `json:"bytes_per_command"`
	// Timeline counts the commands by the time of their leaders.
	Timeline Timeline `json:"timeline"`
	// Names counts the commands by name, the most frequent first.
	Names []Counted `json:"names"`
	// Keys lists the most frequently written keys, the most frequent first. Unless Exact is
	// set, a count may be too low by up to Missed.
	Keys   []Counted `json:"keys"`
	Exact  bool      `json:"keys_exact"`
	Missed uint64    `json:"keys_missed,omitempty"`
}

// Counted is a name and its number of occurrences.
type Counted struct {
	Name  Text   `json:"name"`
	Count uint64 `json:"count"`
}

// Histogram counts numbers in buckets bounded by powers of two.
type Histogram struct {
	Count, Sum uint64
	Max        uint64
	buckets    [65]uint64 // indexed by the length of the number in bits
}

func (h *Histogram) add(n int) {
	v := uint64(n)
	h.Count++
	h.Sum += v
	h.Max = max(h.Max, v)
	h.buckets[bits.Len64(v)]++
}

// Bucket counts the numbers in a range that includes both ends.
type Bucket struct {
	From  uint64 `json:"from"`
	To    uint64 `json:"to"`
	Count uint64 `json:"count"`
}

// Buckets returns the buckets from the first to the last with a count.
func (h *Histogram) Buckets() []Bucket {
	out := []Bucket{}
	for i, n := range h.buckets {
		if n == 0 && len(out) == 0 {
			continue
		}
		b := Bucket{Count: n}
		if i > 0 {
			b.From, b.To = 1<<(i-1), 1<<i-1
		}
		out = append(out, b)
		if b.To >= h.Max {
			break
		}
	}
	return out
}

// MarshalJSON returns an object with count, sum, max and buckets.
func (h Histogram) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"count": h.Count, "sum": h.Sum, "max": h.Max, "buckets": h.Buckets()})
}

// maxIntervals bounds the number of intervals in a timeline.
const maxIntervals = 40

// Timeline counts events in intervals of equal length. The intervals become longer as the
// covered time grows.
type Timeline struct {
	First  time.Time     `json:"first"`
	Width  time.Duration `json:"width_ns"`
	Counts []uint64      `json:"counts"`
}

func (t *Timeline) add(at time.Time, n uint64) {
	if t.Width == 0 {
		t.First, t.Width = at.Truncate(time.Second), time.Second
	}
	// If a new leader's clock is behind the first time, its commands count in the first
	// interval.
	i := max(at.Sub(t.First)/t.Width, 0)
	for i >= maxIntervals {
		merged := make([]uint64, (len(t.Counts)+1)/2)
		for k, count := range t.Counts {
			merged[k/2] += count
		}
		t.Counts = merged
		t.Width *= 2
		i = at.Sub(t.First) / t.Width
	}
	for int(i) >= len(t.Counts) {
		t.Counts = append(t.Counts, 0)
	}
	t.Counts[i] += n
}

// tally counts names in bounded memory (Misra and Gries, Finding Repeated Elements, 1982).
// It finds every name with a share above 1/maxTally. Each count is too low by at most
// missed.
type tally struct {
	counts map[string]uint64
	missed uint64
}

const maxTally = 4096

func (t *tally) add(name []byte) {
	if t.counts[string(name)] > 0 || len(t.counts) < maxTally {
		t.counts[string(name)]++
		return
	}
	t.missed++
	for k, n := range t.counts {
		if n == 1 {
			delete(t.counts, k)
		} else {
			t.counts[k] = n - 1
		}
	}
}

// nameBytes is the visible length of a name.
const nameBytes = 60

// top returns the most frequent names.
func (t *tally) top(n int) []Counted {
	d := describer{show: nameBytes}
	out := []Counted{}
	for name, count := range t.counts {
		out = append(out, Counted{Name: d.text([]byte(name)), Count: count})
	}
	slices.SortFunc(out, func(a, b Counted) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(string(a.Name.bytes), string(b.Name.bytes)))
	})
	return out[:min(n, len(out))]
}

// topKeys is the number of keys in the result.
const topKeys = 10

// Stat summarises the commands in the log of a data directory. It reports damage as a
// *Fault.
func (d *Directory) Stat(progress Progress) (*Stats, error) {
	return statsOf(func(visit func(frame) error) error {
		if _, _, err := scanLog(d.walPath(), progress, visit); !isNoLog(err) {
			return d.explainError(err)
		}
		return nil
	})
}

func statsOf(scan func(visit func(frame) error) error) (*Stats, error) {
	s := &Stats{Timeline: Timeline{Counts: []uint64{}}}
	names, keys := tally{counts: map[string]uint64{}}, tally{counts: map[string]uint64{}}
	describe := describer{show: nameBytes}
	err := scan(func(f frame) error {
		if rec := describe.record(&f); rec.Kind == KindBatch {
			s.batch(rec, &names, &keys)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Names, s.Keys = names.top(maxTally), keys.top(topKeys)
	s.Exact, s.Missed = keys.missed == 0, keys.missed
	return s, nil
}

func (s *Stats) batch(rec *Record, names, keys *tally) {
	s.Batches++
	s.CommandsPerBatch.add(len(rec.Commands))
	s.BytesPerBatch.add(len(rec.content.entry.Value))
	s.Timeline.add(*rec.Time, uint64(len(rec.Commands)))
	for _, c := range rec.Commands {
		s.Commands++
		s.BytesPerCommand.add(c.Bytes)
		if c.Session != "" {
			s.Sessions++
		}
		names.add([]byte(c.Name))
		for _, k := range c.keys {
			keys.add(k)
		}
	}
}
