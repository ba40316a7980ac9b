package exec

import (
	"errors"
	"slices"
	"strings"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/cold"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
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
//  3. The log gives the refusals, because it has the present limits and stamps. The exceptions are a low disk, and [Way.MayRefuse].
//  4. Only changes of keys can be rolled back here. The polls of streams and SCRIPT LOAD end the run themselves before a change, and a
//     script stops at its first one. Only a rehearsal runs to its end.

// Effect is what a write would do in the present state.
type Effect uint8

// The effects.
const (
	Changes    Effect = iota // also if it ends the run itself, or its user may not run it
	Unchanged                // also for a refusal that precedes the run
	Refused                  // by a low disk, while it runs
	Unknown                  // it cannot run dry, takes too long, or needs a value from the disk or a time entry
	LacksValue               // in place of Unknown, if a rehearsal needs a value from the disk
)

// dryRun is what the present trial has met.
type dryRun struct {
	refused  bool // full memory has refused one of its commands
	readTime bool // its script has read the clock, so only a refusal can stand
}

// runDry runs the present command dry, and returns its effect. It abandons the command unless its reply stands.
func (e *Executor) runDry() Effect {
	c, req := &e.Call, e.request
	e.dry = dryRun{}
	if e.TakeRefusal(req.Refusal) {
		c.Fail(req.Refusal)
		return Unchanged
	}
	if effect, runs := e.admitDry(); !runs {
		c.NeedLog()
		return effect
	}
	if StopsAtChange(c.Mode, req.Spec) || shortage.LoadsProgram(req.Spec) {
		c.StopsAtChange = true
		c.NowIsBound = false // no such reply shows the time, and a poll that is idle at a later time is idle now
	}
	start := len(c.Out)
	e.run()
	effect := e.effect()
	if e.needsLog(effect, c.Out[start:]) {
		c.NeedLog()
	}
	return effect
}

// admitDry decides whether the present command runs dry, and otherwise returns its effect.
func (e *Executor) admitDry() (effect Effect, runs bool) {
	c, req := &e.Call, e.request
	switch {
	case c.Mode == command.Rehearsal || req.Spec.RunsScript(): // their host checks each command
		return Unknown, true
	case (c.Mode == command.Probe || c.LowDisk || e.way.MayRefuse && req.MayGrow) && IsUndoable(&req.Admission):
		return Unchanged, req.Refusal == ""
	case req.Refusal != "" || req.IfCreated != "":
		return Unchanged, false
	case shortage.LoadsProgram(req.Spec) && c.Env.Sharded(): // it renews the script at groups that have dropped it
		return Unknown, false
	}
	return Unknown, IsOftenIdle(c, req.Spec, c.Args)
}

// needsLog reports whether the reply to a dry run with some effect must not stand.
func (e *Executor) needsLog(effect Effect, reply []byte) bool {
	c, t := &e.Call, e.request.Transaction
	byLog := func(part request.Part) bool { return !part.Write && DiffersInLog(part.Spec) }
	switch {
	case c.Mode != command.Trial || effect == Changes:
		return true
	case t != nil && slices.ContainsFunc(t.Commands, byLog):
		return true
	case c.MustRetry:
		return false
	case e.way.LogsMisses && !c.LowDisk && c.Space.Journal.Acts&keyspace.Missed != 0:
		return true
	}
	isRefusal := e.dry.refused && command.FailedAt(reply, 0)
	return e.dry.readTime && !isRefusal && !c.Budget.Overdrawn()
}

// effect judges the command that has just run.
func (e *Executor) effect() Effect {
	b := &e.Budget
	switch {
	case e.way.Mode == command.Rehearsal:
		return e.effectAtEnd()
	case e.HasEffects() || b.Refusal == command.ErrNeedsLog:
		return Changes
	case e.Call.MustRetry:
		return Unknown
	case b.Refusal == verdict.LowDisk:
		return Refused
	case b.Overdrawn():
		return Unknown
	}
	return Unchanged
}

// effectAtEnd is effect for scripts that have gone on behind their first change.
func (e *Executor) effectAtEnd() Effect {
	switch b := &e.Budget; {
	case b.Missing() != nil:
		return LacksValue
	case b.Refusal == verdict.LowDisk:
		return Refused
	case b.Overdrawn():
		return Unknown
	case e.HasEffects():
		return Changes
	}
	return Unchanged
}

// HasEffects reports whether the present command has changed a key or has published. Only the log brings an event, such as keymiss, to all members.
func (e *Executor) HasEffects() bool {
	return e.Publisher.HasPending() || e.Call.Space.Journal.Len() > 0
}

// TakeRefusal notes the refusal of a command, and returns whether the present trial may give it.
func (e *Executor) TakeRefusal(refusal string) (stands bool) {
	stands = e.way.MayRefuse && refusal == command.OutOfMemory
	e.dry.refused = e.dry.refused || stands
	return stands
}

// NoteClock records that a trial with [Way.MayRefuse] has read the clock.
func (e *Executor) NoteClock() { e.dry.readTime = true }

// OnlyRefuses reports whether the present command is a trial whose reply is of use only as a refusal.
func (e *Executor) OnlyRefuses() bool { return e.way.MayRefuse && e.dry != dryRun{} }

// IsOftenIdle reports whether a write is worth a dry run on any disk. It is not if a blocked client is about to change one of its keys.
func IsOftenIdle(c *command.Call, spec *command.Spec, args [][]byte) bool {
	if !spec.IsOftenIdle(args) {
		return false
	}
	for i := range command.KeyPositions(spec, args) {
		if c.Withheld(args[i]) {
			return false
		}
	}
	return true
}

// EndsOwnTrial reports whether a command is a write to a stream that can end a dry run by itself, before its first change.
func EndsOwnTrial(spec *command.Spec) bool {
	return spec.Name == "xreadgroup" || spec.Name == "xautoclaim" || spec.Name == "xtrim"
}

// StopsAtChange reports whether a command must do that in a mode.
func StopsAtChange(mode command.Mode, spec *command.Spec) bool {
	return (mode == command.Trial || mode == command.Probe) && EndsOwnTrial(spec)
}

// ChangesOnlyKeys reports whether a command is a write that a dry run can undo.
func ChangesOnlyKeys(s *command.Spec) bool {
	takesKeys := s.FirstKey != 0 || s.Flags&command.MovableKeys != 0
	ofDiskv := strings.HasPrefix(s.Name, "diskv.")
	return s.IsWrite() && takesKeys && !s.RunsScript() && s.Flags&command.PubSub == 0 && !ofDiskv
}

// IsUndoable reports whether a dry run can undo a plain write or a transaction.
func IsUndoable(a *request.Admission) bool {
	if a.Transaction == nil {
		return ChangesOnlyKeys(a.Spec)
	}
	lasts := func(c request.Part) bool { return c.Write && !ChangesOnlyKeys(c.Spec) && !c.Spec.RunsScript() }
	return !slices.ContainsFunc(a.Transaction.Commands, lasts)
}

// RollsBack reports whether a write leaves no trace in a rehearsal. A message leaves only when its command commits.
func RollsBack(spec *command.Spec) bool {
	return ChangesOnlyKeys(spec) || spec.Flags&command.PubSub != 0
}

// MayRehearse reports whether a rehearsal can roll back all plain writes of a transaction. The host of a script checks its commands.
func MayRehearse(a *request.Admission) bool {
	lasts := func(c request.Part) bool { return c.Write && !c.Spec.RunsScript() && !RollsBack(c.Spec) }
	return a.Transaction == nil || !slices.ContainsFunc(a.Transaction.Commands, lasts)
}

// DiffersInLog reports whether a read may get another reply in the log than in a trial.
func DiffersInLog(spec *command.Spec) bool {
	return spec.Flags&(command.ByLog|command.KeepsCursors|command.NoView) != 0
}

// LacksReply reports whether a run has been ended, and only the log can tell its reply. The refusal of a low disk is final.
func LacksReply(b *work.Budget) bool { return b.Overdrawn() && b.Refusal != verdict.LowDisk }

// lacksValue reports whether a command has ended for a value that nobody can read. A trial then fails like any read.
func lacksValue(b *work.Budget) bool {
	return b.Missing() != nil && !errors.Is(b.Missing(), cold.ErrLater)
}
