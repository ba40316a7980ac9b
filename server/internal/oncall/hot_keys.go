package oncall

import (
	"hash/maphash"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/state/top"
)

// HotKeys finds the keys that most commands name, by the algorithm Space-Saving: a new key takes over the smallest counter. A key with
// more than one in hotCounters of the samples is thus sure to have one.
type HotKeys struct {
	period atomic.Uint32 // one in so many commands is a sample; a power of two, or 0 while nobody watches

	mu       sync.Mutex
	window   window
	samples  int // since the period has changed, or the last reading
	seed     maphash.Seed
	counters []hotCounter
}

type hotCounter struct {
	id        uint64 // hash of the database and the whole name
	db        int
	name      []byte  // its beginning
	count     float64 // commands
	inherited float64 // the part of count that may belong to other keys
}

const (
	hotCounters = 256
	// The period doubles after so many samples, so a quiet member counts each command, and a busy one pays little.
	samplesPerPeriod = 512
	longestPeriod    = 64
	// keysPerSample bounds the work for a command with many keys.
	keysPerSample = 8
	// keptName is a little more than a report shows of a name.
	keptName = 128
)

// Picks reports whether the present command is a sample. It never blocks.
func (h *HotKeys) Picks() bool {
	period := h.period.Load()
	return period != 0 && rand.Uint32()&(period-1) == 0
}

// Count takes the keys of a sample. It waits for no I/O.
func (h *HotKeys) Count(db int, keys [][]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(keys) == 0 || !h.window.open() {
		return
	}
	period := h.period.Load()
	stride := (len(keys) + keysPerSample - 1) / keysPerSample
	for i := rand.IntN(stride); i < len(keys); i += stride {
		h.counterOf(db, keys[i]).count += float64(period) * float64(stride)
	}
	h.samples++
	if h.samples > samplesPerPeriod && period < longestPeriod {
		h.period.Store(2 * period)
		h.samples = 0
	}
}

// counterOf returns the counter of a key, which may have been that of another one.
func (h *HotKeys) counterOf(db int, key []byte) *hotCounter {
	id := maphash.Bytes(h.seed, key) + uint64(db)
	smallest := &h.counters[0]
	for i := range h.counters {
		c := &h.counters[i]
		if c.id == id {
			return c
		}
		if c.count < smallest.count {
			smallest = c
		}
	}
	smallest.id = id
	smallest.db = db
	smallest.name = append(smallest.name[:0], key[:min(len(key), keptName)]...)
	smallest.inherited = smallest.count
	return smallest
}

// read returns the rates. The first reading starts the sampling, and has none.
func (h *HotKeys) read(now time.Time) []top.HotKey {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.window.open() {
		h.seed = maphash.MakeSeed()
		h.counters = make([]hotCounter, hotCounters)
		h.period.Store(1)
	}
	seconds, fade := h.window.read(now, h.stop)
	rows := []top.HotKey{}
	if seconds == 0 {
		return rows
	}
	period, total := h.period.Load(), 0.0
	for i := range h.counters {
		c := &h.counters[i]
		total += c.count
		if own := c.count - c.inherited; own > float64(period) { // one sample says nothing
			rows = append(rows, top.HotKey{DB: c.db, Name: top.Text(string(c.name)), Commands: own / seconds})
		}
		c.count *= fade
		c.inherited *= fade
	}
	for period > 1 && total/seconds < float64(period)*samplesPerPeriod/2 {
		period /= 2
	}
	h.period.Store(period)
	h.samples = 0
	return rows
}

// stop ends the sampling.
func (h *HotKeys) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.period.Store(0)
	h.window.close()
	h.counters = nil
}
