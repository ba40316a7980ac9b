package kv

import (
	"cmp"
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// The rules of the probation. They belong to the log format.
const (
	probationMillis = 60_000
	probationWork   = 2 * work.PerMilli // the budget of a script on probation
	maxOnProbation  = 3                 // with so many scripts, every script is on probation
	maxScriptName   = 64                // bytes of a name that count

	errProbation = "ERR not executed: scripts have exceeded command-time-limit within the last minute, so this one may take only 2 ms; " +
		"try again later, or raise the limit with CONFIG SET"
)

// probation holds the scripts that were refused after much work. Their next runs get a tiny
// budget, so a pipeline of endless scripts cannot stop the group for hours. Small runs of the same
// script still succeed.
type probation struct {
	scripts []string // never changed in place, because images share it
	until   int64    // ms of log time
}

// covers reports whether a script is on probation at a log time in ms.
func (p *probation) covers(name string, now int64) bool {
	return now < p.until && (len(p.scripts) == maxOnProbation || slices.Contains(p.scripts, name))
}

// add puts a script on probation. Log time stands still during the run, so the minute begins
// one time limit later.
func (p *probation) add(name string, now, timeLimit int64) {
	if now >= p.until {
		p.scripts = nil
	}
	p.scripts = append(slices.Clip(p.scripts), name)
	p.until = now + timeLimit + max(timeLimit, probationMillis)
}

// limitScript sets the budget of a script or function until release. name is its hash or name.
func (s *Store) limitScript(c *command.Call, name string) (release func()) {
	name = name[:min(len(name), maxScriptName)]
	b, before := c.Budget, c.Budget.Used()
	p := &s.probation
	if !c.Logged {
		p = &s.readProbation
	}
	limit, covered := s.scriptWork(p, name, c.Now)
	restore := b.LimitTo(limit)
	return func() {
		restore()
		if !b.Overdrawn() {
			return
		}
		s.overruns.script = cmp.Or(s.overruns.script, name)
		switch {
		case covered:
			b.Refusal = cmp.Or(b.Refusal, errProbation)
		case s.hasProbation() && b.Used()-before >= min(s.timeLimit()/2, work.MinBudget):
			p.add(name, c.Now, s.settings.TimeLimit)
		}
	}
}

// scriptWork returns the most work that a script may do.
func (s *Store) scriptWork(p *probation, name string, now int64) (limit int, onProbation bool) {
	switch {
	case !s.hasProbation():
		return work.MinBudget, false // a large limit on values must not prolong an endless script
	case p.covers(name, now):
		return probationWork, true
	}
	return s.timeLimit(), false
}

func (s *Store) hasProbation() bool { return s.has(release.Second) }
