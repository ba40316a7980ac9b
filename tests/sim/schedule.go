package sim

import (
	"container/heap"
	"math/rand/v2"
	"time"
)

// schedule has the virtual clock and the future events. Events with the same time happen in
// the order of their creation.
type schedule struct {
	now    time.Duration
	events eventHeap
	asked  uint64
	done   int
}

type event struct {
	at  time.Duration
	seq uint64
	do  func()
}

// eventHeap implements heap.Interface. Push and Pop would allocate for every event, so the
// schedule changes the slice itself and calls heap.Fix.
type eventHeap []event

func (h *eventHeap) Len() int      { return len(*h) }
func (h *eventHeap) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *eventHeap) Push(any)      { panic("sim: the schedule appends its events") }
func (h *eventHeap) Pop() any      { panic("sim: the schedule removes its events") }

func (h *eventHeap) Less(i, j int) bool {
	a, b := &(*h)[i], &(*h)[j]
	return a.at < b.at || a.at == b.at && a.seq < b.seq
}

// after schedules a call of do after d.
func (s *schedule) after(d time.Duration, do func()) {
	s.asked++
	s.events = append(s.events, event{at: s.now + max(d, 0), seq: s.asked, do: do})
	heap.Fix(&s.events, len(s.events)-1)
}

// next advances the clock to the next event and runs it. It reports false if there is none.
func (s *schedule) next() bool {
	if len(s.events) == 0 {
		return false
	}
	first, last := s.events[0], len(s.events)-1
	s.events[0] = s.events[last]
	s.events = s.events[:last]
	heap.Fix(&s.events, 0)
	s.now = first.at
	s.done++
	first.do()
	return true
}

// dice is a random source. Each part of a simulation has its own, so that a change in one
// part hardly affects the others.
type dice struct{ *rand.Rand }

func newDice(seed, part uint64) dice { return dice{rand.New(rand.NewPCG(seed, part))} }

// chance returns true with probability p.
func (d dice) chance(p float64) bool { return p > 0 && d.Float64() < p }

// between returns a random duration from lo to hi.
func (d dice) between(lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	return lo + time.Duration(d.Int64N(int64(hi-lo)))
}

// around returns an exponentially distributed duration with the given mean, at most ten
// times the mean.
func (d dice) around(mean time.Duration) time.Duration {
	return time.Duration(min(d.ExpFloat64(), 10) * float64(mean))
}
