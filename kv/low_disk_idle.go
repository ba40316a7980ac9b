package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/shortage"
)

// A producer that retries the pipeline LREM, RPUSH on MISCONF sends removals that remove nothing. If the log took them, they would use
// up a low disk, and so stop the workers. No rule on keys tells such an *idle* write from a worker's, so the client's member runs it:
//
//  1. It runs each write on its own state, and undoes it. One that has an effect goes to the log, with the others of its pipeline.
//  2. An idle one gets a trial, which is a linearizable query with the stamp [Command.LowDisk]. A change is undone, and ends it.
//  3. Some idle writes need the log all the same, such as an operation of a session. They are in vain, which [shortage.Disk] bounds.
//
// Only changes of keys are undone outside the log. Any other write passes, such as FT.DROPINDEX, unless it loads a program again.

// foresee runs the decoded write dry, as on a low disk. It must be undoable.
func (s *Store) foresee(now int64, a *exec.Request) exec.Effect {
	s.decoded.LowDisk = true
	return s.effectOfDryRun(command.Probe, now, a)
}

// MayBeIdle reports whether an encoded write may change nothing, so that a low disk should not take it unchecked. That is false
// for a single script. As with [Store.RefuseOnLowDisk], now is the log time in ns, and no other command may be under way.
func (s *Store) MayBeIdle(encoded []byte, now int64) bool {
	effect := exec.Changes
	s.examineWrite(encoded, func(cmd *Command, a *exec.Request) { effect = s.idleEffect(cmd, a, now) })
	return effect != exec.Changes
}

// AdmitIdle counts such a write that is about to enter the log, if it changes nothing. It returns the error instead if the write
// must stay out. One whose dry run has not ended always passes, because it may delete. [Store.RefuseOnLowDisk] counts scripts.
func (s *Store) AdmitIdle(encoded []byte, now int64) (refusal string) {
	s.examineWrite(encoded, func(cmd *Command, a *exec.Request) {
		if a.MayGrow {
			return
		}
		if effect := s.idleEffect(cmd, a, now); effect == exec.Unchanged {
			refusal = s.lowDisk.AdmitInVain(int64(len(encoded)))
		}
	})
	return refusal
}

// idleEffect runs the decoded write dry if it may be idle. Any other one counts as a change.
func (s *Store) idleEffect(cmd *Command, a *exec.Request, now int64) exec.Effect {
	if !s.isJudgedAsIdle(cmd, a) {
		return exec.Changes
	}
	reloads, cost := s.loadedPrograms().Reloads(s.level, a.Spec, cmd.Args)
	s.work += cost
	switch {
	case reloads:
		return exec.Unchanged
	case !exec.IsUndoable(&a.Admission):
		return exec.Changes
	}
	return s.foresee(now, a)
}

// isJudgedAsIdle reports whether the rules of this file apply to a command. Those that a low disk refuses anyway take no space.
func (s *Store) isJudgedAsIdle(cmd *Command, a *exec.Request) bool {
	if !a.Write || cmd.Purpose != 0 || s.replicaOf.Withholds(&a.Admission) {
		return false
	}
	verdict := s.checkShortage(cmd, a)
	return !verdict.LacksDisk || shortage.MayFindPresent(s.level, a.Spec)
}
