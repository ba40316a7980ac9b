package kv

import (
	"slices"

	"diskv/internal/ordered"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/work"
)

// A blocked XREAD waits at its client's member, and its attempts are queries. A query sees only whole slots, so it would miss an
// entry that one command of a slot adds and the next one deletes. So the reader rides directly after each command that changes
// one of its keys. It keeps the reply until the next step answers it.
//
// Invariants:
//  1. Like any rider, a reader changes nothing that another member could notice.
//  2. It rides only in slots after its first attempt, which has fixed its IDs. A restored store may apply older slots again.
//  3. A ride that finds nothing, fails or exceeds a bound leaves the reader to its next attempt.
//
// The bounds allow about 2,000 readers for each member. Further ones wake after the slot, and miss an entry that it has removed.

const (
	// maxCaughtBytes bounds the replies of the rides between two steps, and maxCatchWork their work. The last ride may
	// take as much again.
	maxCaughtBytes = 4 << 20
	maxCatchWork   = 16 * work.PerMilli
)

// catches is the account of the rides since the last step.
type catches struct {
	fed   []*waitQueue // of readers, whose key the present command has changed
	bytes int
	work  int64
}

func (c *catches) spent() bool { return c.bytes >= maxCaughtBytes || c.work >= maxCatchWork }

// addReader lets a blocked XREAD ride from the next slot on.
func (ws *Waiters) addReader(w *Waiter) {
	if rides, _ := w.MayRide(); !rides {
		return
	}
	w.blockedAt = max(ws.newestSlot, ws.store.Slot())
	for _, l := range w.queues {
		ordered.Of(l.riders).ReplaceOrInsert(w)
	}
}

// dropReader ends the rides of a waiter.
func (w *Waiter) dropReader() {
	if !w.wants.shared {
		return
	}
	for _, l := range w.queues {
		ordered.Of(l.riders).Delete(w)
	}
}

// noteFed takes a key that the present command has changed.
func (c *catches) noteFed(k *awaitedKey) {
	i := slices.IndexFunc(k.queues, func(l *waitQueue) bool { return l.shared })
	if i >= 0 && !c.spent() {
		c.fed = append(c.fed, k.queues[i])
	}
}

// mayCatch reports whether a write has fed a key of a blocked reader.
func (ws *Waiters) mayCatch() bool { return ws != nil && len(ws.catches.fed) > 0 }

// catchEntries runs the readers whose keys the last command of s has changed.
func (ws *Waiters) catchEntries(s *Store) {
	fed := ws.catches.fed
	ws.catches.fed = nil
	if s != ws.store || s.exec.Pausing.Ruined {
		return
	}
	var ended []*Waiter
	for _, l := range fed {
		ordered.Of(l.riders).Ascend(func(w *Waiter) bool {
			if ws.catches.spent() {
				return false
			}
			if again := ws.ride(w); !again {
				ended = append(ended, w)
			}
			return true
		})
		for _, w := range ended {
			w.dropReader()
		}
		ended = ended[:0]
	}
}

// ride runs a reader, and keeps the reply if it has entries. again means that a later ride may find some.
func (ws *Waiters) ride(w *Waiter) (again bool) {
	s, c := ws.store, &ws.catches
	if s.Slot() <= w.blockedAt {
		c.work += work.Visit
		return true
	}
	reply, long, cost := s.rideReader(w)
	c.work += cost
	switch {
	case long != nil:
		long.Close()
		c.work += work.PerMilli // for the view
		return false
	case StillWaits(reply):
		return true
	case resp.Kind(reply[0]) == resp.KindMap:
		w.caught = reply
		w.size += int64(len(reply))
		ws.bytes += int64(len(reply))
		c.bytes += len(reply)
	}
	return false
}

// rideReader runs a blocked reader between two commands of a slot, and returns the work for that.
func (s *Store) rideReader(w *Waiter) (reply []byte, long *LongRead, cost int64) {
	before, step := s.work, spill.Outside
	if len(w.Keys()) == 1 { // the command has just had that value, so it is not lost, and the reader may wait for the disk
		step = spill.Logged
	}
	reply, long = s.ride(nil, w.Command.Append(nil), exec.Allowance{Work: maxCatchWork, Memory: attemptMemory}, step)
	cost = s.work - before
	s.work = before // no part of the slot's work
	return reply, long, cost
}
