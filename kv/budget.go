package kv

import (
	"cmp"

	"diskv/internal/release"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// A logged command runs on every member, and again at every restart. An endless one would stop the group for
// good, and a clock would end it at different points. So each command counts its work in a budget (package work),
// and one that overdraws it is undone, at the same point everywhere. A long command also pauses, so that its
// member can still answer its peers.

// resetBudget begins the budget of a command whose values have at most maxValue bytes.
func (s *Store) resetBudget(spec *Spec, maxValue int) {
	if !s.has(release.CommandTimeLimit) {
		s.budget = work.For(maxValue)
		return
	}
	limit := s.timeLimit()
	if spec.Name == eviction.CommandName && s.has(release.EvictionBudget) { // the leader would propose it again and again
		limit = max(limit, work.MinBudget)
	}
	s.budget.Reset(limit)
	s.budget.LimitMemory(int(s.workingMemory))
}

// timeLimit returns command-time-limit as work.
func (s *Store) timeLimit() int { return int(s.setup.Settings.TimeLimit) * work.PerMilli }

// overdraft returns the error reply of a command that has overdrawn its budget.
func (s *Store) overdraft() string {
	if !s.has(release.CommandTimeLimit) {
		return cmp.Or(s.budget.Refusal, work.ErrBudget)
	}
	return cmp.Or(s.budget.Refusal, work.ErrTimeLimit)
}

// Overrun describes a command that was refused for its time or its working memory. Libraries
// often swallow that error, so the operator must hear of it.
type Overrun struct {
	Command string // in lower case
	Script  string // the hash or the name of a function, or empty
	Refusal string
	Logged  bool // every member has refused it; false for a read
}

// overruns collects the refusals for [Store.TakeOverruns].
type overruns struct {
	list   []Overrun
	script string // that has overdrawn the present budget
}

const maxOverruns = 1024

// TakeOverruns returns the first overruns since the last call.
func (s *Store) TakeOverruns() (list []Overrun) {
	list, s.stats.overruns.list = s.stats.overruns.list, nil
	return list
}

// record takes a command that has overdrawn its budget, if a limit has ended it. Other errors also overdraw
// the budget, so that the command is undone. goesOn marks a query that starts again, on a view or in the log.
func (o *overruns) record(command, refusal string, logged, goesOn bool) {
	switch refusal {
	case work.ErrBudget, work.ErrTimeLimit, work.ErrMemory, program.ErrPenalty, program.ErrOwnPenalty:
		if len(o.list) < maxOverruns && !goesOn {
			o.list = append(o.list, Overrun{command, o.script, refusal, logged})
		}
	}
	o.script = ""
}

// pausing lets the owner of the store do other work in the middle of a long command.
type pausing struct {
	interval int
	pause    func() bool // nil: no pauses
	ruined   bool        // a dropped command has left the state half changed
}

// PauseEvery makes commands and queries call pause after about each interval of work; see
// [Store.Work]. The outcome never depends on the pauses. During one, the caller may read counts and
// settings, but must not look up keys, run a command, or take an image.
//
// If pause returns false, the command ends soon without undoing its changes. The store is
// useless afterwards.
func (s *Store) PauseEvery(interval int, pause func() bool) {
	s.pausing = pausing{interval: interval}
	if pause == nil {
		return
	}
	s.pausing.pause = func() bool {
		step := s.values.Suspend()
		defer s.values.Resume(step)
		return pause()
	}
}

func (p *pausing) enable(b *work.Budget) {
	if p.pause != nil {
		b.PauseEvery(p.interval, p.pause)
	}
}
