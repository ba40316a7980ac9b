package kv

import (
	"errors"
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/cold"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/shortage"
	"diskv/kv/internal/work"
)

// Many writes change nothing: a poll of an empty queue, an attempt at a held lock, a script that only reads. A slot would cost each of
// them an fsync, and would use up a low disk. No rule on keys tells them all from the others. So a member *runs the write dry*: it executes
// it outside the log, reads its journal, and rolls it back.
//
//  1. A run that is rolled back leaves no trace in the state, the statistics, the events or the replication stream.
//  2. Its reply stands only if nothing has changed, and the log would have given the same one. Such a run is a *trial*, and ends like a query.
//  3. The log gives the refusals, because it has the present limits and stamps. The exceptions are a low disk, and early_refusal.go.
//  4. Only changes of keys can be rolled back here. The polls of streams and SCRIPT LOAD end the run themselves before a change, and a
//     script stops at its first one (script_trial.go). Only for the refusal of a low disk does it run to its end.

// dryPurpose is the question that a dry run answers.
type dryPurpose uint8

const (
	forReply   dryPurpose = iota // a trial: can a query answer the write?
	forEffect                    // would the write change anything? See low_disk_idle.go.
	forRefusal                   // would a low disk refuse its scripts? See low_disk.go.
)

// dryEffect is what a write would do in the present state.
type dryEffect uint8

const (
	dryChanges    dryEffect = iota // also if it ends the run itself, or its user may not run it
	dryUnchanged                   // also for a refusal that precedes the run
	dryRefused                     // by a low disk, while it runs
	dryUnknown                     // it cannot run dry, takes too long, or needs a value from the disk or a time entry
	dryLacksValue                  // in place of dryUnknown, if a run to the end needs a value from the disk
)

// dryRun is the result of a dry run.
type dryRun struct {
	effect dryEffect
	reply  []byte // only a trial that stands has appended one
	retry  bool   // the trial must run again, when the state has what it waits for
}

// errNeedsLog ends a dry run. No client gets it.
const errNeedsLog = command.ErrNeedsLog

// examiningWork bounds the dry runs that are no trials, which cannot pause. It is enough to compile a script of some thousand lines.
const examiningWork = 4 * readAllowance

// runDry runs the decoded write outside the log. now is in ns of log time. For any purpose but a reply, call it inside [Store.examineWrite].
func (s *Store) runDry(dst []byte, now int64, a *admission, purpose dryPurpose) dryRun {
	t, usual, effects := &s.trial, s.attempt, s.space.Effects
	t.running = true
	t.purpose = purpose
	t.declined = false
	t.result = dryRun{}
	t.holding = true
	s.counting.deferring = true
	s.scripting.queryTime = max(s.logTime, now)
	if purpose != forReply {
		s.attempt = attempt{units: examiningWork, running: true}
	}
	c := s.newCall(dst, s.now(), s.scripting.queryTime/nanosPerMilli)
	c.NowIsBound = s.leased.timeIsBound && purpose != forRefusal
	s.start(c, &s.decoded, a)
	s.space.Effects = effects // an undo leaves them, because in the log every member has the same ones
	if purpose != forReply {
		s.attempt = usual
	}
	t.running = false
	t.purpose = forReply

	result, postponed := t.result, s.values.Postponed()
	if purpose != forReply || postponed || t.declined || c.MustRetry {
		s.dropEffects()
		result.reply = dst
		result.retry = postponed || !t.declined
		return result
	}
	s.releaseEffects(c.Now)
	if a.Crossed || s.decoded.DB != 0 {
		s.stats.clusterCheck.RecordAdmitted(&s.decoded, &a.Admission, c.Now+s.wallOffset)
	}
	result.reply = c.Out
	return result
}

// mayBeTried reports whether a write may come as a query.
func (s *Store) mayBeTried(cmd *Command, a *admission) bool {
	return a.Spec.RunsScript() || a.Spec.IsOftenIdle(cmd.Args) || cmd.LowDisk || s.trial.refusals.allowed
}

// try runs the decoded write as a trial. It appends no reply if the write needs the log, or must be retried.
func (s *Store) try(dst []byte, now int64, a *admission) (reply []byte, retry bool) {
	var result dryRun
	if s.trial.refusals.allowed {
		result = s.tryForRefusal(dst, now, a)
	} else {
		result = s.runDry(dst, now, a, forReply)
	}
	return result.reply, result.retry
}

// runAndJudge runs the command of a dry run, and notes its effect. It abandons the command unless its reply stands.
func (s *Store) runAndJudge(c *command.Call, cmd *Command, a *admission) {
	t, start := &s.trial, len(c.Out)
	if refused := t.refusals.take(s.refusalBeforeRun(cmd, a)); refused {
		t.result.effect = dryUnchanged
		c.Fail(OutOfMemory)
		return
	}
	if effect, runs := s.admitDry(c, cmd, a); !runs {
		t.result.effect = effect
		c.NeedLog()
		return
	}
	if t.endsBeforeChange(a.Spec) || shortage.LoadsProgram(a.Spec) {
		c.Trial = true
		c.NowIsBound = false // no such reply shows the time, and a poll that is idle at a later time is idle now
	}
	s.run(c, a)
	t.result.effect = s.dryEffect(c)
	byLog := func(part request.Part) bool { return !part.Write && differsInLog(part.Spec) }
	changed := t.result.effect == dryChanges
	if t.purpose != forReply || changed || a.Transaction != nil && slices.ContainsFunc(a.Transaction.Commands, byLog) {
		c.NeedLog()
	}
	if !cmd.LowDisk && !c.MustRetry && s.stats.deletions.UndoNeeds(&s.space.Journal) {
		c.NeedLog()
	}
	if !c.Budget.Overdrawn() && !c.MustRetry && t.refusals.needsLogForTime(c.Out[start:]) {
		c.NeedLog()
	}
}

// admitDry decides whether a command runs dry, and otherwise returns its effect. It may defer a refusal to the end of the command.
func (s *Store) admitDry(c *command.Call, cmd *Command, a *admission) (effect dryEffect, runs bool) {
	switch purpose := s.trial.purpose; {
	case purpose == forRefusal || a.Spec.RunsScript(): // their host checks each command
		return dryUnknown, true
	case (purpose == forEffect || cmd.LowDisk || s.trial.refusals.on && a.MayGrow) && a.isUndoable():
		return dryUnchanged, s.refuseOrDefer(cmd, a) == ""
	}
	verdict := s.checkShortage(cmd, a)
	switch {
	case verdict.Refuses():
		return dryUnchanged, false
	case shortage.LoadsProgram(a.Spec) && s.Sharded(): // it renews the script at groups that have dropped it
		return dryUnknown, false
	}
	return dryUnknown, isOftenIdle(c, a.Spec, c.Args)
}

// isOftenIdle reports whether a write is worth a dry run on any disk. It is not if a blocked client is about to change one of its keys.
func isOftenIdle(c *command.Call, spec *Spec, args [][]byte) bool {
	if !spec.IsOftenIdle(args) {
		return false
	}
	for i := range command.KeyPositions(spec, args) {
		if !c.Logged && c.Env.Withholds(c.DB.Number, args[i]) {
			return false
		}
	}
	return true
}

// endsOwnTrial has the writes to streams that end a dry run by themselves, before their first change.
var endsOwnTrial = specsOf("xreadgroup", "xautoclaim", "xtrim")

// endsBeforeChange reports whether a command must do that now.
func (t *trial) endsBeforeChange(spec *Spec) bool {
	return t.running && t.purpose != forRefusal && endsOwnTrial[spec]
}

// dryEffect judges the command that has just run.
func (s *Store) dryEffect(c *command.Call) dryEffect {
	switch {
	case s.trial.purpose == forRefusal:
		return s.effectAtEnd(c.Budget)
	case s.hasEffects() || c.Budget.Refusal == errNeedsLog:
		return dryChanges
	case c.MustRetry:
		return dryUnknown
	case c.Budget.Refusal == verdict.LowDisk:
		return dryRefused
	case c.Budget.Overdrawn():
		return dryUnknown
	}
	return dryUnchanged
}

// effectAtEnd is dryEffect for scripts that have gone on behind their first change.
func (s *Store) effectAtEnd(b *work.Budget) dryEffect {
	switch {
	case b.Missing() != nil:
		return dryLacksValue
	case b.Refusal == verdict.LowDisk:
		return dryRefused
	case b.Overdrawn():
		return dryUnknown
	case s.hasEffects():
		return dryChanges
	}
	return dryUnchanged
}

// hasEffects reports whether the present command has changed a key or has published. Only the log brings an event, such as keymiss, to all members.
func (s *Store) hasEffects() bool { return s.publisher.pending != nil || s.space.Journal.Len() > 0 }

// lacksReply reports whether a run has been ended, and only the log can tell its reply. The refusal of a low disk is final.
func lacksReply(b *work.Budget) bool { return b.Overdrawn() && b.Refusal != verdict.LowDisk }

// lacksValue reports whether a command has ended for a value that nobody can read. A trial then fails like any read.
func lacksValue(b *work.Budget) bool {
	return b.Missing() != nil && !errors.Is(b.Missing(), cold.ErrLater)
}
