// Package collector adapts Go's garbage collector to a heap that consists mostly of stored data.
//
// By default the heap doubles between two collections. But the cost of a collection follows
// from the pointers in the heap, and keys and values have none. So the room for garbage
// follows from the memory with pointers here.
//
// In a full heap the room is half of the free memory. So the memory cannot run out between two collections,
// and whoever watches a [Gauge] has time to act.
package collector

import (
	"math"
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
	fullPercent    = 2        // replaces minPercent in a full heap
	unseenBytes    = 32 << 20 // of the process, which the runtime does not count: mostly the program
	smallestHeap   = 4 << 20  // the runtime applies the percentage to at least so many bytes
)

var (
	adapting     sync.Once
	processLimit atomic.Int64 // 0 before Configure
)

// Configured reports whether the process has called [Configure].
func Configured() bool { return processLimit.Load() != 0 }

// Configure sets the memory limit of the process in bytes, and adapts the collector's
// target from now on. GOMEMLIMIT and GOGC in the environment override one of these each.
func Configure(limit int64) {
	processLimit.Store(limit)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(softLimit(limit))
	}
	if os.Getenv("GOGC") == "" {
		adapting.Do(func() { adapt(0) })
	}
}

// softLimit returns the limit for the runtime.
func softLimit(limit int64) int64 { return limit - min(unseenBytes, limit/limitShare) }

// adapt replaces the current target, and runs again after the next collection.
func adapt(current int) {
	samples := []metrics.Sample{{Name: "/gc/scan/total:bytes"}}
	metrics.Read(samples)
	u := newGauge().Usage()
	next := min(percent(uint64(u.Live), samples[0].Value.Uint64(), uint64(u.Limit)), fittingPercent(u.Live, u.Capacity))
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

// fittingPercent returns the highest GOGC for the live bytes in a heap of some capacity.
func fittingPercent(live, capacity int64) int {
	return int(max(min((capacity-live)/2/(max(live, smallestHeap)/100), math.MaxInt32), fullPercent))
}
