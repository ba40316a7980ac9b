package kv

import (
	"diskv/kv/internal/exec"
)

// Producers keep trying when a queue has filled the memory. If only the log could refuse them, each attempt would take its whole size
// in the log and in the archive. So a trial (dry_run.go) may give that refusal too, if the next slot would:
//
//  1. Its member has waited for all writes that may free memory, and has named the limit of the next batch.
//  2. The next batch would not begin by freeing memory: by eviction, by expiry, with the step of an index, or from kept replies.
//  3. No session knows the write. The caller makes sure that no other copy can come.
//
// In any doubt the trial is declined, and the log decides.

// RefusesGrowth reports whether the memory is full, and no eviction will change that.
func (s *Store) RefusesGrowth() bool {
	return s.memory().FullForClients(0) && !s.CanEvict()
}

// staysFull reports whether the next batch would find the memory as full as it is now, unless a key expires until then.
func (s *Store) staysFull(nextLimit int64) bool {
	mayRise := nextLimit != s.memoryLimit && (nextLimit == 0 || nextLimit > s.memoryLimit)
	if mayRise || !s.RefusesGrowth() {
		return false
	}
	return s.space.Due > s.now() && !s.IndexStepDue() && !s.sessions.CanTrim(s.limit(), s.now())
}

// tryForRefusal is [Store.try] with [QueryTerms.MayRefuse].
func (s *Store) tryForRefusal(way exec.Way, nextLimit int64, dst []byte, a *exec.Request) (reply []byte, retry bool) {
	switch {
	case s.isRepeated(&s.decoded):
		return dst, false
	case !s.staysFull(nextLimit):
		return s.runTrial(way, dst, a)
	case s.space.Due <= way.Now:
		return dst, true
	}
	reserve := s.drain
	s.drain.Follow(s.memory())
	way.MayRefuse = true
	reply, retry = s.runTrial(way, dst, a)
	s.drain = reserve
	return reply, retry
}
