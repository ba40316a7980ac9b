// Package memneed forecasts the memory that a tool needs, for the error of one that has to stop.
//
// A snapshot does not tell how much memory its state takes. But a tool that has grown by 50 MiB while it read a quarter
// of the file needs about 200 MiB. The memory belongs to the process, so the forecast does too.
package memneed

import (
	"errors"
	"sync/atomic"
)

// ErrShort is the cause of a context that has been canceled for lack of memory.
var ErrShort = errors.New("not enough memory")

// step is a part of a tool's work during which its memory grows.
type step struct {
	total int64
	done  atomic.Int64
}

var running atomic.Pointer[step]

// Step begins such a part, and ends the previous one. The caller reports its progress in the unit of total.
func Step(total int64) (advance func(n int64)) {
	s := &step{total: total}
	running.Store(s)
	return func(n int64) { s.done.Add(n) }
}

// Forecast follows the memory of the process through its steps. The zero value is ready.
type Forecast struct {
	step  *step
	start int64 // the memory at the start of step
	now   int64
}

// Observe records the present memory in bytes.
func (f *Forecast) Observe(bytes int64) {
	if s := running.Load(); s != f.step {
		f.step = s
		f.start = f.now
	}
	f.now = bytes
}

// Peak returns the memory at the end of the running step. ok is false if there is no such step.
func (f *Forecast) Peak() (bytes int64, ok bool) {
	if f.step == nil {
		return 0, false
	}
	done := f.step.done.Load()
	if done <= 0 || done >= f.step.total {
		return 0, false
	}
	growth := float64(max(f.now-f.start, 0)) / float64(done) * float64(f.step.total)
	return max(f.start+int64(growth), f.now), true
}
