package undo

import (
	"slices"

	"diskv/cmd/internal/history"
)

// Sidekiq kills a job with two writes: one pops it from schedule, and the next adds it to dead. A search skips the first as work.
// If it takes back the second, the job is in neither key. So the plan compares each selected addition with what the
// preceding write of its connection has removed, if that was skipped.

// observeHandover counts a skipped write whose jobs arrive in the next write of its connection, if the undo takes that back.
func (p *plan) observeHandover(v *visit, a *author) error {
	removals, shape := a.skippedRemovals, a.skippedShape
	a.skippedRemovals = nil
	if v.skipped && v.handling != nil {
		a.skippedRemovals = trafficOf(v).removals
		a.skippedShape = v.shape
	}
	if !v.taken || len(removals) == 0 {
		return nil
	}
	t := trafficOf(v)
	t.arrivals = slices.DeleteFunc(t.arrivals, func(c history.Change) bool { return !p.selection.HasKey(c.DB, c.Key) })
	arrived, err := t.arrived()
	if err != nil || len(arrived) == 0 {
		return err
	}
	for _, c := range removals {
		removed, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
		if err != nil {
			return err
		}
		gone := arrived.follow(keyName{c.DB, string(c.Key)}, removed, map[keyName]bool{})
		if gone < len(removed) {
			p.work.skipped[shape].handsOver = true
		}
	}
	return nil
}
