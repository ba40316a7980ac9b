package sim

import (
	"math/rand/v2"
	"time"

	"github.com/google/btree"
)

// schedule has the virtual clock and the future events. Events with the same time happen in
// the order of their creation.
type schedule struct {
	now    time.Duration
	events *btree.BTreeG[event]
	asked  uint64
	done   int
}

type event struct {
	at  time.Duration
	seq uint64
	do  func()
}

func (e event) before(o event) bool {
	return e.at < o.at || e.at == o.at && e.seq < o.seq
}

func newSchedule() schedule { return schedule{events: btree.NewG(8, event.before)} }

// after schedules a call of do after d.
func (s *schedule) after(d time.Duration, do func()) {
	s.asked++
	s.events.ReplaceOrInsert(event{at: s.now + max(d, 0), seq: s.asked, do: do})
}

// next advances the clock to the next event and runs it. It reports false if there is none.
func (s *schedule) next() bool {
	first, ok := s.events.DeleteMin()
	if ok {
		s.now = first.at
		s.done++
		first.do()
	}
	return ok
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
