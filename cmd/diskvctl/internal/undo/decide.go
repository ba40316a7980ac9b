package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
)

// A decision has four steps, and only the last one reports anything:
//
//  1. Each key gets a ruling from its own history. See ruling.go.
//  2. Each rule states which keys need which others. See graph.go.
//  3. Package needs spreads the conflicts.
//  4. The findings and the counts follow from that result.

// decide reports the entries that need no write, and returns the others in the memory of its argument.
func (u *Undo) decide(entries []*entry) ([]*entry, error) {
	for _, e := range entries {
		if err := u.judge(e); err != nil {
			return nil, e.unreadable(err)
		}
	}
	g, err := u.graphOf(entries)
	if err != nil {
		return nil, err
	}
	correctAdvice, err := u.tryRemedies(entries, g)
	if err != nil {
		return nil, err
	}
	held := g.holdBack(entries)
	for _, e := range entries {
		correctAdvice(e)
		if !u.Partial && g.unitStays(e.unit) {
			e.spare()
		}
		if e.heldBy == needs.Member {
			u.report(e)
		}
	}
	for _, e := range held { // after their causes
		u.report(e)
	}
	u.noteWaived(g)
	pending := entries[:0]
	for run := range runs(entries) {
		written := slices.DeleteFunc(slices.Clone(run), func(e *entry) bool { return e.outcome != writes })
		if err := u.noteDividedUnit(run[0].unit, written); err != nil {
			return nil, err
		}
		pending = append(pending, u.withTransient(written, run)...)
	}
	clear(entries[len(pending):])
	return pending, nil
}

// graphOf states the requirements, and lets package needs decide. To compare values is costly, so a unit gets those requirements only when a conflict has reached it.
func (u *Undo) graphOf(entries []*entry) (*graph, error) {
	g, err := u.require(entries)
	if err != nil {
		return nil, err
	}
	for {
		g.plan = needs.Decide(g.states, g.requirements, u.waivers())
		known := len(g.requirements)
		for run := range runs(entries) {
			if err := g.requireCopies(run, &u.plan.derivations); err != nil {
				return nil, err
			}
		}
		if len(g.requirements) == known {
			return g, nil
		}
	}
}

// waivers returns the flags that waive requirements.
func (o *Options) waivers() (flags needs.Flags) {
	if o.Partial {
		flags |= needs.Partial
	}
	if o.Overwrite {
		flags |= needs.Overwrite
	}
	if o.Merge && o.Force {
		flags |= needs.ForcedMerge
	}
	return flags
}

// report counts the final ruling on a key, and passes its findings on.
func (u *Undo) report(e *entry) {
	u.countDiscarded(e)
	if !u.plan.shown {
		u.noteEndlessKey(e)
	}
	if e.overwrites && !e.listed {
		e.listed = true
		u.unlisted = append(u.unlisted, overwrite{e, e.changedIn})
	}
	if e.outcome == conflicts || e.blocks {
		e.block()
	}
	switch e.outcome {
	case conflicts:
		u.adviseOnQueue(e)
		u.leavesLoss = u.leavesLoss || e.solvable || e.isStillAbsent()
		u.tally.find(e.conflict().on(e, Conflict))
		return
	case expires:
		u.tally.find(e.why.on(e, Expired))
	case isDone:
		u.countDone(e)
	case writes:
		e.listed = e.listed || e.merges
	}
	for _, f := range e.notes {
		u.tally.find(f)
	}
	e.notes = nil
}

// conflict returns the text of the conflict of a key.
func (e *entry) conflict() (r remark) {
	if e.changedIn != nil {
		r = remark{"changed", e.changedIn.asConflict()}
	}
	return r.and(e.why).and(e.deadlineAdvice())
}

// countDone counts a key as done, once.
func (u *Undo) countDone(e *entry) {
	if !e.skipped {
		e.skipped = true
		u.tally.add(&u.tally.report.Done)
	}
}

// block records that a key stays as it is.
func (e *entry) block() {
	e.stays = true
	if e.unit != nil && e.unit.blocker == nil {
		e.unit.blocker = e
	}
}

// noteWaived tells of the queues that return although a requirement on their data fails.
func (u *Undo) noteWaived(g *graph) {
	for _, r := range g.plan.Waived {
		if e := g.nodes[r.Node].key; r.Reason == needs.Sweep && e.outcome == writes && !e.warnedOfSweep {
			e.warnedOfSweep = true
			u.tally.find(sweepRisk(g.blocker(r.Needs)).on(e, Note).risking(NeverRun, 0))
		}
	}
}

// noteDividedUnit tells of a unit that has a conflict, although some of its keys return. unit may be nil.
func (u *Undo) noteDividedUnit(unit *unit, written []*entry) error {
	if unit == nil || unit.blocker == nil {
		return nil
	}
	if u.Partial {
		return u.noteSecondCopies(unit, written)
	}
	u.noteHalfUndone(unit)
	return nil
}
