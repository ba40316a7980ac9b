package undo

import "slices"

// A plan splits no later write, but a client can still make a conflict of one of its keys during the undo. So the keys of a
// write that Overwrite discards return in one transaction, like those of a selected write.

// tieDiscarded joins the pending keys of each discarded write into one unit, and returns all pending keys in the order of their runs.
func (u *Undo) tieDiscarded(pending []*entry) []*entry {
	if u.Partial || len(u.joints) == 0 {
		return pending
	}
	free := tieable(pending)
	for _, w := range u.joints {
		var keys []*entry
		for _, part := range w.parts {
			if w.indivisible && part.isDiscarded() && free[part.entry] {
				keys = append(keys, part.entry)
			}
		}
		for i := 1; i < len(keys); i++ {
			unitOf(keys[0]).absorb(unitOf(keys[i]))
		}
	}
	return regroup(pending)
}

// unitOf returns the unit that a key belongs to. An independent key gets one.
func unitOf(e *entry) *unit {
	if e.unit == nil {
		e.unit = &unit{members: []*entry{e}}
	}
	return e.unit.root()
}

// tieable marks the overwritten keys whose run has no counter of job ids. That returns first, so a queue in its unit would precede the data of its jobs.
func tieable(pending []*entry) map[*entry]bool {
	free := map[*entry]bool{}
	for run := range runs(pending) {
		counts := slices.ContainsFunc(run, (*entry).countsIDs)
		for _, e := range run {
			free[e] = !counts && e.overwrites
		}
	}
	return free
}

// regroup moves the members of each unit that has joined another one there, and makes the pending keys of a unit neighbours.
func regroup(pending []*entry) []*entry {
	runOf := map[*unit][]*entry{}
	for _, e := range pending {
		if e.unit == nil {
			continue
		}
		if e.unit.parent != nil {
			e.unit.dissolve()
		}
		runOf[e.unit] = append(runOf[e.unit], e)
	}
	all := make([]*entry, 0, len(pending))
	for _, e := range pending {
		switch run := runOf[e.unit]; {
		case e.unit == nil:
			all = append(all, e)
		case run[0] == e:
			markEarly(run)
			all = append(all, run...)
		}
	}
	return all
}

// dissolve passes the members of a unit to the one that it has joined.
func (u *unit) dissolve() {
	root := u.root()
	root.members = append(root.members, u.members...)
	for _, e := range u.members {
		e.unit = root
	}
}
