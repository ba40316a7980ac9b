package collector

import (
	"runtime/debug"
	"runtime/metrics"
)

// Heap describes Go's heap in bytes.
type Heap struct {
	Allocated uint64 // since the start of the process
	Live      uint64 // at the last collection
	Gaps      uint64 // between the objects, so the system cannot have them back
}

// ReadHeap returns the present figures.
func ReadHeap() Heap {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(samples)
	return Heap{samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()}
}

// Release collects all garbage and returns free memory to the system. Other goroutines go on meanwhile.
func Release() Heap {
	debug.FreeOSMemory()
	return ReadHeap()
}
