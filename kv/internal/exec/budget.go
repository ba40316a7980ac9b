package exec

import (
	"cmp"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// A logged command runs on every member, and again at every restart. An endless one would stop the group for
// good, and a clock would end it at different points. So each command counts its work in a budget (package work),
// and one that overdraws it is undone, at the same point everywhere. A long command also pauses, so that its
// member can still answer its peers.

// beginBudget gives the present command its budget.
func (e *Executor) beginBudget() {
	b, c := &e.Budget, &e.Call
	if e.way.Allowance.Limits() {
		e.way.Allowance.Begin(b)
	} else {
		e.beginWholeBudget()
		e.Pausing.Enable(b)
	}
	if e.request.Read.Applies {
		c.MaySendBack = true
		b.LimitTo(loggedReadWork)
		b.LimitMemory(min(b.Spare(), loggedReadMemory))
	}
	if c.Has(release.LookupsByKeyCount) {
		b.FindAmong(&c.Space.Keys)
	}
	if c.Has(release.DearerPatterns) {
		b.RaiseMatchPrice()
	}
}

// beginWholeBudget begins the budget that the group allows.
func (e *Executor) beginWholeBudget() {
	b, c := &e.Budget, &e.Call
	if !c.Has(release.CommandTimeLimit) {
		*b = work.For(c.MaxValue)
		return
	}
	limit := e.Plan.TimeLimit
	if limit < work.MinBudget && e.request.Spec.Name == eviction.CommandName && c.Has(release.EvictionBudget) {
		limit = work.MinBudget // the leader would propose it again and again
	}
	b.Reset(limit)
	b.LimitMemory(e.Plan.WorkingMemory)
}

// usedWork returns the work of the present command. A log of feature level 0.1 also counts what a command has abandoned.
func (e *Executor) usedWork() int {
	if !e.Call.Has(release.CommandTimeLimit) && e.way.Mode == command.InLog {
		return e.Budget.Spent()
	}
	return e.Budget.Used()
}

// overdraft returns the error reply of a command that has overdrawn its budget.
func (e *Executor) overdraft() string {
	if !e.Call.Has(release.CommandTimeLimit) {
		return cmp.Or(e.Budget.Refusal, work.ErrBudget)
	}
	return cmp.Or(e.Budget.Refusal, work.ErrTimeLimit)
}

// Overrun describes a command that was refused for its time or its working memory. Libraries
// often swallow that error, so the operator must hear of it.
type Overrun struct {
	Command string // in lower case
	Script  string // the hash or the name of a function, or empty
	Refusal string
	Logged  bool // every member has refused it; false for a read
}

// Overruns collects such refusals.
type Overruns struct {
	Script string // that has overdrawn the present budget
	list   []Overrun
}

const maxOverruns = 1024

// Take returns the first overruns since the last call.
func (o *Overruns) Take() (list []Overrun) {
	list, o.list = o.list, nil
	return list
}

// record takes a command that has overdrawn its budget, if a limit has ended it. Other errors also overdraw
// the budget, so that the command is undone. startsAgain marks one that gets another run, on a view, in the log or as a query.
func (o *Overruns) record(command, refusal string, logged, startsAgain bool) {
	switch refusal {
	case work.ErrBudget, work.ErrTimeLimit, work.ErrMemory, program.ErrPenalty, program.ErrOwnPenalty:
		if len(o.list) < maxOverruns && !startsAgain {
			o.list = append(o.list, Overrun{command, o.Script, refusal, logged})
		}
	}
	o.Script = ""
}

// Pausing lets the owner of the store do other work in the middle of a long command.
type Pausing struct {
	Interval int
	Pause    func() bool // nil: no pauses
	Ruined   bool        // a dropped command has left the state half changed
}

// Enable makes a budget pause.
func (p *Pausing) Enable(b *work.Budget) {
	if p.Pause != nil {
		b.PauseEvery(p.Interval, p.Pause)
	}
}
