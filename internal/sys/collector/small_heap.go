package collector

import (
	"os"
	"runtime"
	"runtime/debug"
)

// A proxy keeps about 2 MiB alive, and each command is garbage a moment later. By default it would collect after every few
// thousand commands. A collection also scans the globals of the whole program, so that would take a third of its CPU time.

// smallHeapRoom is the bytes of garbage that a small heap may have. The process keeps that much more memory after a load.
const smallHeapRoom = 16 << 20

// RelaxSmallHeap lets the heap grow by at least [smallHeapRoom] between two collections, within the [Limit]. A larger heap doubles,
// as by default. It is for a process without stored data, in place of [Configure]. GOGC in the environment overrides it.
func RelaxSmallHeap() {
	if os.Getenv("GOGC") == "" {
		adapting.Do(func() { adaptToSmallHeap(0) })
	}
}

// adaptToSmallHeap replaces the last GOGC, and runs again after the next collection.
func adaptToSmallHeap(last int) {
	next := smallHeapPercent(newGauge().Usage().Live)
	if next != last { // the call stops all goroutines
		debug.SetGCPercent(next)
	}
	runtime.AddCleanup(new(*byte), adaptToSmallHeap, next)
}

// smallHeapPercent returns GOGC for the bytes that are live.
func smallHeapPercent(live int64) int {
	return int(max(100*smallHeapRoom/max(live, smallestHeap), 100))
}
