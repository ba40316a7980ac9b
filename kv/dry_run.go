package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
)

// Package exec has the rules of a dry run. This file starts one, and decides whether its reply stands.

// examiningAllowance bounds the dry runs that are no trials, which cannot pause. It is enough to compile a script of some thousand lines.
var examiningAllowance = exec.Allowance{Work: 4 * ReadAllowance, Memory: attemptMemory}

// mayBeTried reports whether a write may come as a query, even without [QueryTerms.MayRefuse].
func mayBeTried(cmd *Command, a *exec.Request) bool {
	return a.Spec.RunsScript() || a.Spec.IsOftenIdle(cmd.Args) || cmd.LowDisk
}

// try runs the decoded write as a trial. It appends no reply if the write needs the log, or must be retried.
func (s *Store) try(r *reading, dst []byte, a *exec.Request) (reply []byte, retry bool) {
	way := r.Way
	way.Mode = command.Trial
	way.Allowance = exec.Allowance{}
	if r.wantsRefusal {
		return s.tryForRefusal(way, r.nextLimit, dst, a)
	}
	return s.runTrial(way, dst, a)
}

// runTrial is [Store.try] with its way.
func (s *Store) runTrial(way exec.Way, dst []byte, a *exec.Request) (reply []byte, retry bool) {
	out := s.runDry(way, dst, a)
	if postponed := s.values.Postponed(); postponed || out.NeedsLog || out.MustRetry {
		s.exec.Drop()
		return dst, postponed || !out.NeedsLog
	}
	s.exec.Release()
	if a.Crossed || s.decoded.DB != 0 {
		s.stats.clusterCheck.RecordAdmitted(&s.decoded, &a.Admission, way.Now+s.wallOffset)
	}
	return out.Reply, false
}

// effectOfDryRun runs the decoded write as a probe or a rehearsal, at a time in ns. Call it inside [Store.examineWrite].
func (s *Store) effectOfDryRun(mode command.Mode, now int64, a *exec.Request) exec.Effect {
	var way exec.Way
	s.setWay(&way, mode, now)
	way.Allowance = examiningAllowance
	s.replan()
	s.scripting.QueryTime = max(s.logTime, now)
	out := s.runDry(way, nil, a)
	s.exec.Drop()
	return out.Effect
}

// runDry runs the decoded write outside the log. The caller must release or drop its side effects.
func (s *Store) runDry(way exec.Way, dst []byte, a *exec.Request) exec.Outcome {
	effects := s.space.Effects
	a.Refusal = s.refuseOrDefer(&s.decoded, a)
	s.exec.Hold()
	out := s.runQuery(way, dst, a)
	s.space.Effects = effects // an undo leaves them, because in the log every member has the same ones
	return out
}

// Producers keep trying when a queue has filled the memory. If only the log could refuse them, each attempt would take its whole size
// in the log and in the archive. So a trial may give that refusal too, if the next slot would:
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
