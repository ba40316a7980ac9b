package kv

import "diskv/kv/internal/shortage"

// Producers keep trying when a queue has filled the memory. If only the log could refuse them, each attempt would take its whole size
// in the log and in the archive. So a trial (dry_run.go) may give that refusal too, if the next slot would:
//
//  1. Its member has waited for all writes that may free memory, and has named the limit of the next batch.
//  2. The next batch would not begin by freeing memory: by eviction, by expiry, with the step of an index, or from kept replies.
//  3. No session knows the write. The caller makes sure that no other copy can come.
//
// In any doubt the trial is declined, and the log decides.

// earlyRefusals is the part of a [trial] for full memory.
type earlyRefusals struct {
	allowed   bool  // see [Store.AllowRefusals]
	nextLimit int64 // the same

	on       bool // the present trial may refuse
	given    bool // it has refused a command
	readTime bool // its script has read the clock, so only a refusal can stand
}

// AllowRefusals says whether the following queries may be any write, and get the refusal of full memory. nextLimit is the
// argument that [Store.LimitMemory] would get for the next batch. All such queries must be linearizable for the whole state.
func (s *Store) AllowRefusals(allowed bool, nextLimit int64) {
	s.trial.refusals.allowed = allowed
	s.trial.refusals.nextLimit = nextLimit
}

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

// tryForRefusal is [Store.try] after [Store.AllowRefusals].
func (s *Store) tryForRefusal(dst []byte, now int64, a *admission) dryRun {
	r := &s.trial.refusals
	switch {
	case s.isRepeated(&s.decoded):
		return dryRun{reply: dst}
	case !s.staysFull(r.nextLimit):
		return s.runDry(dst, now, a, forReply)
	case s.space.Due <= now/nanosPerMilli:
		return dryRun{reply: dst, retry: true}
	}
	reserve := s.drain
	s.drain.Follow(s.memory())
	r.on = true
	result := s.runDry(dst, now, a, forReply)
	*r = earlyRefusals{allowed: r.allowed, nextLimit: r.nextLimit}
	s.drain = reserve
	return result
}

// take notes the refusal of a command, and returns whether the present trial may give it.
func (r *earlyRefusals) take(refusal string) bool {
	stands := r.on && refusal == OutOfMemory
	r.given = r.given || stands
	return stands
}

// refusalBeforeRun returns the error with which the log would refuse a write without running it, or "".
func (s *Store) refusalBeforeRun(cmd *Command, a *admission) string {
	if !s.trial.refusals.on || shortage.MayFindPresent(s.level, a.Spec) {
		return ""
	}
	return s.checkShortage(cmd, a).Refusal
}

// needsLogForTime reports whether a trial has read the clock, and has ended with another reply than a refusal.
func (r *earlyRefusals) needsLogForTime(reply []byte) bool {
	isRefusal := r.given && failedAt(reply, 0)
	return r.readTime && !isRefusal
}
