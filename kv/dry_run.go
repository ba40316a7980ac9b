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
	if r.terms.MayRefuse {
		return s.tryForRefusal(way, r.terms.NextLimit, dst, a)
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
	way := s.wayAt(mode, now)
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
