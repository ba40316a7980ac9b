// Package collector adapts Go's garbage collector to a heap that consists mostly of stored data.
//
// By default the heap doubles between two collections. But the cost of a collection follows
// from the pointers in the heap, and keys and values have none. So the room for garbage
// follows from the memory with pointers here.
//
// While data arrives, as in a restart or an import, much of the new memory stays alive. The same garbage then
// needs fewer collections.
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

	"diskv/internal/data/piece"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/host"
)

const (
	usualRoom      = 96 << 20 // bytes of garbage between two collections
	minRoom        = 32 << 20 // the same under a low memory limit
	limitShare     = 8        // the divisor of the limit that gives the room between these two
	roomPerScanned = 1.5      // bytes of garbage for each byte of memory with pointers
	maxStretch     = 4        // the factor by which the room of a growing heap may be larger
	minPercent     = 4        // sweeping takes time even without pointers
	fullPercent    = 2        // replaces minPercent in a full heap
	unseenBytes    = 32 << 20 // of the process, which the runtime does not count: mostly the program
	unseenShare    = 5        // the divisor of a low limit that replaces unseenBytes
	overshoot      = 6 << 20  // by which the runtime passes its limit, if large values arrive during a collection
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
	host.ReleaseProgram()
	processLimit.Store(limit)
	Limit(limit)
	piece.DelayLargeBuffers(processBuffers.begin)
	if os.Getenv("GOGC") == "" {
		adapting.Do(func() { adapt(cycle{}) })
	}
}

// Limit sets only the memory limit, unless GOMEMLIMIT does. Without one, a tool that holds a state needs twice its size.
func Limit(limit int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(runtimeLimit(limit))
	}
}

// runtimeLimit returns the limit with which the runtime stays within [softLimit]. Tiny limits have no memory to spare for that.
func runtimeLimit(limit int64) int64 {
	if limit < sizing.LeastHeld {
		return softLimit(limit)
	}
	return softLimit(limit) - overshoot
}

// softLimit returns the memory that the runtime may take.
func softLimit(limit int64) int64 {
	if limit < sizing.LeastHeld {
		return limit - limit/unseenShare
	}
	return limit - unseenBytes
}

// LimitIsTooLow reports whether the process has a limit that it may exceed.
func LimitIsTooLow() bool { return Configured() && processLimit.Load() < sizing.LeastHeld }

// cycle describes the heap after a collection.
type cycle struct {
	live, allocated int64
	percent         int // GOGC
}

// stretch returns the allocated bytes for each byte of garbage since an earlier collection.
func (c cycle) stretch(last cycle) float64 {
	allocated := c.allocated - last.allocated
	garbage := max(allocated-(c.live-last.live), 1)
	return min(max(float64(allocated)/float64(garbage), 1), maxStretch)
}

// adapt replaces the target, and runs again after the next collection.
func adapt(last cycle) {
	samples := []metrics.Sample{{Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples)
	u := newGauge().Usage()
	next := cycle{live: u.Live, allocated: int64(samples[1].Value.Uint64())}
	usual := percent(uint64(u.Live), samples[0].Value.Uint64(), uint64(u.Limit))
	stretched := min(int(float64(usual)*next.stretch(last)), 100)
	next.percent = min(max(usual, stretched), fittingPercent(u.Live, u.Capacity))
	if next.percent != last.percent { // the call stops all goroutines
		debug.SetGCPercent(next.percent)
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
