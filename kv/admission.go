package kv

import (
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
	"diskv/kv/internal/shortage"
)

// A command passes two checks before it runs, whether it comes alone, in a transaction or from a
// script. [request.Admission.Admit] needs only the arguments. [shortage.Check] depends on the state.

// admit is [request.Admission.Admit] with the feature level, and with the rules of a sharded
// group: one database, and one shard for all keys. The result is valid until the next call.
func (s *Store) admit(cmd *Command) (a *exec.Request, refusal string) {
	a = &s.admitted
	*a = exec.Request{AtFirst: !s.has(release.RelaxedArity), ShortKeys: !s.has(release.LongKeyArguments)}
	if cmd.DB != 0 && s.Sharded() {
		return a, command.ErrSelectSharded
	}
	refusal = a.Admit(commands, cmd.Args, &request.Pacer{Pause: s.exec.Pausing.Pause})
	switch {
	case refusal != "":
	case a.Crossed && s.Sharded():
		*a, refusal = exec.Request{}, command.ErrCrossSlot
	case a.Transaction != nil && len(a.Transaction.Watched) > MaxWatched && !s.has(release.UnboundedArguments):
		*a, refusal = exec.Request{}, request.ErrTooManyWatched
	case !s.has(a.Level()):
		refusal = release.TooNew(strings.ToUpper(a.Spec.Name), a.Level(), s.level)
		*a = exec.Request{}
	}
	return a, refusal
}

// shortages returns those that a command meets.
func (s *Store) shortages(cmd *Command, a *exec.Request) (f shortage.Facts) {
	limit := s.limit()
	aboveLimit := a.Grows && limit != 0 && s.Memory() > limit // no reserve is negative
	f.Full = aboveLimit && s.memory().FullForClients(0)
	f.ReadOnly = s.replicaOf.ReadOnly()
	f.LowDisk = cmd.LowDisk
	f.FewReplicas = cmd.FewReplicas
	f.Draining = s.drain.InUse()
	f.LongList = s.setup.Settings.MaxListBytes != 0 && a.Grows && s.pushesToLongList(cmd, a)
	return f
}

func (s *Store) pushesToLongList(cmd *Command, a *exec.Request) bool {
	lists := shortage.Lists{Limit: s.setup.Settings.MaxListBytes, DBs: &s.space.DBs, Now: s.now()}
	return lists.Refuse(cmd, &a.Admission)
}

// checkShortage decides whether a command must not run now, outside scripts.
func (s *Store) checkShortage(cmd *Command, a *exec.Request) shortage.Verdict {
	state := shortage.State{Memory: *s.memory(), Now: s.now(), DB: &s.space.DBs[cmd.DB], Programs: s.loadedPrograms()}
	verdict := shortage.Check(s.shortages(cmd, a), &state, cmd, &a.Admission)
	s.work += verdict.Work
	return verdict
}

// refuseOrDefer returns the error for a command that must not run now, or "". It notes one that must wait for the end of the command.
func (s *Store) refuseOrDefer(cmd *Command, a *exec.Request) string {
	if s.shortages(cmd, a).None() {
		return ""
	}
	verdict := s.checkShortage(cmd, a)
	a.IfCreated = verdict.Deferred
	return verdict.Refusal
}

func (s *Store) loadedPrograms() shortage.Programs {
	return shortage.Programs{Set: s.programs, Pause: s.exec.Pausing.Pause, PauseInterval: s.exec.Pausing.Interval}
}
