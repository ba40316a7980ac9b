package kv

import (
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/program"
)

// If each feature asked for each command whether it is on, all of them together would cost more than a SET. So the store asks once
// for each batch. A rare state adds its guard or its observer to the plan while it lasts. Without one, a command meets none of that code.
//
// Only a command on keys leaves the plan as it is. Anything else may change a fact, so the store then asks again.

// plan is the part of the plan that follows a commit. The executor has the rest.
type plan struct {
	current   bool     // no fact has changed since [Store.replan]
	logged    exec.Way // of the commands of the batch
	states    rareStates
	observers []observer
	programs  *program.Set // before the present command, while a move is guarded
}

// observer follows a commit, while the journal still has its changes. a is nil for removals; see [Store.commit].
type observer func(s *Store, a *exec.Request)

// rareStates are the facts that add guards and observers.
type rareStates struct {
	// Of the replicated state. Only these may add guards.
	indexed bool // a search index exists
	fed     bool // replicas get the replication stream
	guarded bool // a move from Redis keeps its way back

	// Of this process.
	traced  bool // a history follows the changes
	tracked bool // clients cache keys
	viewed  bool // long reads hold old versions of keys
}

func (s *Store) rareStates() rareStates {
	return rareStates{
		indexed: s.indexes.Watches(),
		fed:     s.feed.On(),
		guarded: s.replicaOf.GuardsWayBack(),
		traced:  s.tracer.On(),
		tracked: s.observers.cache != nil,
		viewed:  len(s.caches.pins.open) > 0,
	}
}

// replan renews the plan after a fact may have changed.
func (s *Store) replan() {
	s.plan.current = false
	s.fillPlan()
}

// fillPlan is replan for a query, which changes no fact.
func (s *Store) fillPlan() {
	if !s.plan.current {
		s.caches.reads.forget()
	}
	p := &s.exec.Plan
	p.Call.Level = s.level
	p.Call.Log = s.now()
	p.Users = s.setup.Users
	p.TimeLimit = s.timeLimit()
	p.WorkingMemory = int(s.workingMemory)
	s.plan.logged = exec.Way{Mode: command.InLog, Now: s.now()}
	if states := s.rareStates(); states != s.plan.states {
		s.install(states)
	}
	s.plan.current = true
}

// install puts the guards and the observers of some states into the plan. The order of the guards belongs to the log format.
func (s *Store) install(states rareStates) {
	p := &s.exec.Plan
	p.Preparations, p.Guards = nil, nil
	if states.fed {
		p.Preparations = append(p.Preparations, s.chargeFeed)
	}
	if states.indexed {
		p.Guards = append(p.Guards, s.guardIndexes)
	}
	p.Guards = append(p.Guards, exec.CheckLimits)
	if states.guarded {
		p.Preparations = append(p.Preparations, func(*command.Call) { s.plan.programs = s.programs })
		p.Guards = append(p.Guards, s.guardWayBack)
	}

	if states.guarded != s.plan.states.guarded { // any other state may change in the middle of a command, at one member alone
		s.plan.programs = s.programs
	}
	s.plan.states = states
	s.plan.observers = nil
	observeIf := func(lasts bool, o observer) {
		if lasts {
			s.plan.observers = append(s.plan.observers, o)
		}
	}
	observeIf(states.traced, (*Store).traceCommand)
	observeIf(states.viewed, (*Store).chargeViews)
	observeIf(states.tracked, (*Store).invalidateCaches)
	observeIf(states.fed, (*Store).feedReplicas)
	observeIf(states.indexed, (*Store).commitIndexes)
}

// chargeFeed lets a command pay for its part of the replication stream, unless a source has sent it.
func (s *Store) chargeFeed(c *command.Call) {
	if s.feed.On() { // a removal of expired keys may just have ended it
		s.feed.Charge(!c.FromSource)
	}
}

// feedReplicas appends a commit to the replication stream. One that is too large ends the stream.
func (s *Store) feedReplicas(*exec.Request) {
	s.commitFeed()
	if !s.feed.On() {
		s.plan.current = false
	}
}

// guardIndexes refuses a write that is no growth by itself, but has grown an index of a full group. MOVE may do that.
func (s *Store) guardIndexes(c *command.Call, req *exec.Request, _ []byte) {
	if s.indexes.Grown() && !req.Grows && s.indexLimits.group == nil && c.Going() && s.memory().Overfull() {
		c.Budget.Abandon(OutOfMemory)
	}
}

// guardWayBack refuses a write that the former primary could not take.
func (s *Store) guardWayBack(c *command.Call, _ *exec.Request, _ []byte) {
	if c.Logged {
		s.feed.GuardWayBack(c, s.plan.programs, s.programs)
	}
}

// chargeViews counts the old versions that long reads keep alive.
func (s *Store) chargeViews(*exec.Request) {
	if len(s.caches.pins.open) > 0 {
		s.caches.pins.recordChanges(&s.space, &s.exec.Budget)
	}
}

// commitIndexes ends the changes of the search indexes, and counts the work that no command has paid for.
func (s *Store) commitIndexes(a *exec.Request) {
	if a != nil && s.has(release.BoundedIndexes) {
		s.stall.work += s.indexes.Unpaid()
	}
	s.work += int64(s.indexes.Commit())
}
