// Package yardstick measures the speed of the CPU, for the tests that compare CPU time with prices.
//
// Prices are fixed, and are set on one CPU, the reference. A test that compared them with the seconds of another CPU
// would fail for that CPU's speed alone. So a test runs fixed loads next to each measurement, and divides its time by
// their slowdown. The loads use no code of diskv, because they would otherwise hide a slowdown of that code.
//
// Other processes only ever add CPU time, through the caches and the shared parts of a core. So the loads and the
// tests count with their best runs.
package yardstick

import (
	"math"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	tries    = 12 // of a case
	runs     = 8  // of each load before and after a try; the first one fills the caches
	warmRuns = 80 // of each load before the first case
)

// Slowdown says how many times as long as on the reference the loads take.
//
// A CPU is not equally slow at everything: one with slow memory may still compute fast. A command mixes such kinds of
// work in unknown shares, so its own slowdown lies between the smallest and the largest one of the loads. On the
// reference both are 1.
type Slowdown struct {
	Least float64 // divides a time that has a lower bound
	Most  float64 // divides a time that has an upper bound
}

// Stick holds the best times of the loads during a test, which show the speed of the CPU itself.
type Stick struct {
	best times
}

// New measures the CPU for the first time.
func New() *Stick { return &Stick{measure(warmRuns)} }

// Repeat runs the tries of one case, and returns the slowdown by which the caller judges its best try.
//
// It stops when holds accepts the slowdown of the CPU itself. Otherwise it returns that of the loads between the tries.
// So a busy machine excuses a case only if it has slowed down every try, and every run of a load around them.
func (s *Stick) Repeat(try func(), holds func(Slowdown) bool) Slowdown {
	return s.repeat(func() times { return measure(runs) }, try, holds)
}

func (s *Stick) repeat(measure func() times, try func(), holds func(Slowdown) bool) Slowdown {
	nearby := measure()
	for range tries {
		try()
		nearby.improve(measure())
		s.best.improve(nearby)
		if own := s.best.slowdown(); holds(own) {
			return own
		}
	}
	return Slowdown{Least: s.best.slowdown().Least, Most: nearby.slowdown().Most}
}

// times has a CPU time for each load.
type times [len(loads)]time.Duration

// improve keeps the shorter time of each load.
func (t *times) improve(other times) {
	for i := range t {
		t[i] = min(t[i], other[i])
	}
}

func (t *times) slowdown() Slowdown {
	s := Slowdown{Least: math.Inf(1)}
	for i, l := range loads {
		ratio := float64(t[i]) / float64(l.reference)
		s.Least = min(s.Least, ratio)
		s.Most = max(s.Most, ratio)
	}
	return s
}

// measure runs each load n times, and returns the best times.
func measure(n int) (best times) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	d := sharedData()
	for i, l := range loads {
		best[i] = math.MaxInt64
		for range n {
			start := threadTime()
			l.run(d)
			best[i] = min(best[i], threadTime()-start)
		}
	}
	return best
}

func threadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err)
	}
	return time.Duration(t.Nano())
}
