package undo

import (
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/kv"
)

// A merge does not watch its key, so a client can change it between the plan and the write. And no watch notices an SADD or ZADD
// of a present member, which a restore then removes. Only the log shows both. So the undo reads on after such a write, and
// reports what has ended otherwise than planned.

// review has the written keys whose outcome the next reading of the log shows.
type review struct{ waiting []*entry }

// collect takes the keys that a round has written.
func (r *review) collect(entries []*entry) {
	for _, e := range entries {
		e.reviewed = e.settled && !e.refused && e.needsReview()
		if e.reviewed {
			e.readUpTo = e.last.moment
			r.waiting = append(r.waiting, e)
		}
	}
}

// needsReview reports whether the write of a key may have met a client's write that its guard has missed.
func (e *entry) needsReview() bool {
	if e.replaces > 0 {
		return e.compares || hasMembers(e.now)
	}
	if e.merges {
		return e.mergesByName() || e.regainsDeadline() || e.unit != nil
	}
	return !e.copies && hasMembers(e.now) && (e.gained || e.overwrites || e.deletes())
}

// mergesByName reports whether a client's write can take the place of an element that returns.
func (e *entry) mergesByName() bool { return e.onlyAdds() && e.lostType != kv.TypeList }

// onlyAdds reports whether the key merges, and loses nothing by that.
func (e *entry) onlyAdds() bool { return e.merges && e.replaces == 0 }

// finishReview judges the waiting keys, after the plan has seen their writes.
func (u *Undo) finishReview() error {
	for _, e := range u.review.waiting {
		delete(u.plan.keys[e.db], e.key)
		if e.replaces > 0 {
			u.reviewFields(e)
		} else if !e.merges {
			u.reviewRestore(e)
		} else if err := u.reviewMerge(e); err != nil {
			return e.unreadable(err)
		}
	}
	u.review.waiting = nil
	return nil
}

// reviewRestore reports a write between the last reading of the log and the restore. The guard has passed it, so it has changed nothing.
func (u *Undo) reviewRestore(e *entry) {
	e.trail.sort()
	var missed *step
	for i := range e.trail {
		s := &e.trail[i]
		if !e.readUpTo.before(moment{s.tenure, s.end}) {
			continue
		}
		if s.undo == nil && s.foreign {
			missed = s
		}
		if s.undo == nil {
			continue
		}
		if missed != nil {
			u.tally.find(e.finding(Unplanned, "a client has added members that it already had, in slot %v during the undo, "+
				"and the restore may have removed them: diskvlog history shows that write, so that you can repeat it", missed.end))
		}
		return
	}
}

func (u *Undo) reviewMerge(e *entry) error {
	l := e.lost
	if l == nil { // the log was read anew
		return nil
	}
	if l.redating.overrode {
		u.tally.find(e.finding(Unplanned, "a client has removed its deadline during the undo, and the merge has set the former one: run PERSIST again"))
	}
	if l.redating.added {
		u.tally.find(e.finding(Unplanned, "a client has given it a deadline during the undo, at which the merged elements expire too, unless you run PERSIST"))
	}
	st, err := e.standing()
	if err != nil {
		return err
	}
	contested := len(slices.DeleteFunc(l.contested, func(at moment) bool { return !st.holds(at) }))
	if contested > 0 && e.taken == 0 {
		u.tally.find(e.finding(Unplanned, "a client has added and removed %s during the undo, and the merge has returned them", cli.Count(contested, "lost element")))
	}
	if e.lostType != kv.TypeStream || !l.merged.Exists() {
		return nil
	}
	item, err := l.merged.Load()
	if err != nil {
		return err
	}
	entries, passed := l.streamContent().Entries, 0
	for _, g := range item.Collection.Stream().Groups {
		passed += countUpTo(entries, g.Last)
	}
	leftOut := l.leftOut
	if err := l.collect(e, u.End); err != nil {
		return err
	}
	switch {
	case l.leftOut > leftOut:
		u.tally.takeBackElements(l.leftOut - leftOut)
		u.tally.find(e.finding(Unplanned, "a client has used the IDs of %s during the undo, and its entries stay; "+adviceInto, cli.Count(l.leftOut-leftOut, "lost element")))
	case l.anew:
		u.tally.find(e.finding(Unplanned, idsBeganAnew+", during the undo: check its producers, and the positions of its consumer groups"))
	case passed > e.passed:
		u.tally.find(e.finding(Unplanned, "a consumer group has read on during the undo, and will not get the returning entries from %v to %v "+
			"that it has passed; XGROUP SETID makes it read them, and the later ones again", entries[0].ID, entries[len(entries)-1].ID))
	}
	return nil
}

// noteHalfUndone reports a unit that has become a conflict after the undo has written some of its keys. A merge that has left
// elements out has a finding of its own.
func (u *Undo) noteHalfUndone(unit *unit) {
	if unit.blocker.settled || unit.blocker.skipped {
		return
	}
	i := slices.IndexFunc(unit.members, func(e *entry) bool { return e.settled && !e.refused })
	if i < 0 || slices.ContainsFunc(unit.members, (*entry).mergesInPart) {
		return
	}
	u.tally.find(unit.blocker.finding(Unplanned, "it has become a conflict after the undo of %v, so their write is undone only in part, "+
		"and both keys may have the moved elements: remove those from this one", unit.members[i]))
}
