package collector

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"
)

// Usage tells how full the heap is, in bytes.
type Usage struct {
	Collections uint64 // so far
	Limit       int64  // of the process
	Capacity    int64  // the part of it that the heap may take
	Live        int64  // at the last collection
	Objects     int64  // alive or not, at present
	Gaps        int64  // between the objects, at present
	Free        int64  // and not yet returned to the system
}

// Gauge measures a heap.
type Gauge interface {
	Usage() Usage
	// Collect asks for a collection, and does not wait for it.
	Collect()
}

// NewGauge returns a gauge for one goroutine, or nil unless the process has called [Configure].
func NewGauge() Gauge {
	if !Configured() {
		return nil
	}
	return newGauge()
}

type gauge struct {
	samples    []metrics.Sample
	collecting atomic.Bool
}

func newGauge() *gauge {
	const classes = "/memory/classes/"
	return &gauge{samples: []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: classes + "heap/unused:bytes"}, {Name: classes + "heap/objects:bytes"},
		{Name: classes + "heap/free:bytes"}, {Name: classes + "heap/released:bytes"}, {Name: classes + "total:bytes"},
	}}
}

func (g *gauge) Usage() Usage {
	metrics.Read(g.samples)
	at := func(i int) int64 { return int64(g.samples[i].Value.Uint64()) }
	limit, beside := processLimit.Load(), at(6)-at(2)-at(3)-at(4)-at(5)
	capacity := (softLimit(limit) - beside) / 100 * 97 // the runtime keeps the rest as headroom
	return Usage{Collections: uint64(at(0)), Limit: limit, Capacity: capacity, Live: at(1), Objects: at(3), Gaps: at(2), Free: at(4)}
}

func (g *gauge) Collect() {
	if g.collecting.CompareAndSwap(false, true) {
		go func() {
			runtime.GC()
			g.collecting.Store(false)
		}()
	}
}
