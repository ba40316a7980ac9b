// Package collector adapts Go's garbage collector to a heap that consists mostly of stored data.
//
// By default the heap doubles between two collections. But the cost of a collection follows
// from the pointers in the heap, and keys and values have none. So the room for garbage
// follows from the memory with pointers here.
package collector

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

const (
	usualRoom      = 96 << 20 // bytes of garbage between two collections
	minRoom        = 32 << 20 // the same under a low memory limit
	limitShare     = 8        // the divisor of the limit that gives the room between these two
	roomPerScanned = 1.5      // bytes of garbage for each byte of memory with pointers
	minPercent     = 4        // sweeping takes time even without pointers
	smallestHeap   = 4 << 20  // the runtime applies the percentage to at least so many bytes
)

var (
	adapting   sync.Once
	configured atomic.Bool
)

// Configured reports whether the process has called [Configure].
func Configured() bool { return configured.Load() }

// Configure sets the soft memory limit of the process in bytes, and adapts the collector's
// target from now on. GOMEMLIMIT and GOGC in the environment override one of these each.
func Configure(limit int64) {
	configured.Store(true)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
	if os.Getenv("GOGC") == "" {
		adapting.Do(func() { adapt(0) })
	}
}

// adapt replaces the current target, and runs again after the next collection.
func adapt(current int) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	next := percent(samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64())
	if next != current { // the call stops all goroutines
		debug.SetGCPercent(next)
	}
	runtime.AddCleanup(new(*byte), adapt, next) // with a pointer, it shares no allocation
}

// percent returns GOGC for the bytes that are live, those that a collection scans, and the limit.
func percent(live, scanned, limit uint64) int {
	room := max(min(max(limit/limitShare, minRoom), usualRoom), min(uint64(roomPerScanned*float64(scanned)), live))
	return int(max(100*room/max(live, smallestHeap), minPercent))
}
