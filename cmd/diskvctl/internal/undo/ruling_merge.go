package undo

import (
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/kv"
)

// judgeConflict judges a key that a client has changed since: it merges, or stays.
func (u *Undo) judgeConflict(e *entry, changedIn *Write) error {
	switch {
	case !e.before.Exists() && !e.shrank:
		e.leave(say("--overwrite deletes it"))
	case e.unseen != nil:
		e.leave(say(adviceInto))
		changedIn = e.unseen
	case e.countsIDs():
		e.leave(u.adviceForQueue(e.queue))
	case !e.mayMerge() || changedIn.Slot == "":
		e.leave(say(adviceInto))
	case e.exchanged && !u.Partial:
		e.leaveForNow(say("a write has both removed elements and changed others, and is undone whole or not at all; --merge --partial returns only the lost elements, and " + adviceInto))
	case !u.Merge:
		e.leaveForNow(say(adviceMerge))
	default:
		obstacle := u.obstacleToMerge(e)
		if obstacle.isEmpty() {
			return u.judgeMerge(e, changedIn)
		}
		e.leaveForNow(obstacle)
	}
	e.changedIn = changedIn
	return nil
}

// mayMerge reports whether a merge can return what the selected writes have removed from a key.
func (e *entry) mayMerge() bool {
	switch {
	case !e.shrank || e.mixed || e.expired:
		return false
	case e.gained && e.unit != nil: // its writes would return only in part
		return false
	case e.now.Exists():
		return e.now.Type() == e.lostType
	}
	return !e.cleared || e.lostType == kv.TypeList || e.lostType == kv.TypeStream // a client's DEL also means the lost fields
}

// mergesInPart reports whether the merge of a key, in this run or an earlier one, leaves elements out.
func (e *entry) mergesInPart() bool { return e.lost != nil && e.lost.leftOut+e.taken > 0 }

// obstacleToMerge returns the next step if a key cannot be merged yet, or nothing.
func (u *Undo) obstacleToMerge(e *entry) remark {
	owner := u.view.owners[e.shard]
	switch {
	case needsDraft(e.lostType) && owner != nil && release.Lacks(owner.facts.Level, release.Merges):
		return say("--merge of a %v needs feature level %v: see diskvctl upgrade status", e.lostType, release.Merges)
	case e.lacksTime(u.view.localTime(e.deadline)):
		return say("its lost elements expire too soon for a merge, at %s; "+adviceInto, Date(time.UnixMilli(e.deadline)))
	case e.shortensLife() && e.unit != nil && !u.Partial: // the other keys of its write may have the only other copy
		return say("%s: run PERSIST first, or add --partial", e.shorterLife())
	case e.lostType == kv.TypeList && e.lost.end(u.End) == "":
		return say("the log does not tell at which end its consumers take elements: add --end left or --end right")
	}
	return remark{}
}

// judgeMerge finds the elements that return to a key.
func (u *Undo) judgeMerge(e *entry, changedIn *Write) error {
	l := e.lost
	l.deadline = u.view.localTime(e.deadline)
	if err := l.collect(e, u.End); err != nil {
		return err
	}
	leftOut := say("--merge leaves out %s that a client has written since; "+adviceInto, cli.Count(l.leftOut, "element"))
	returns, halvesWrite := len(l.elements)+len(l.groups) > 0, l.leftOut > 0 && e.unit != nil && !u.Partial
	switch {
	case returns && l.anew:
		e.leave(say(idsBeganAnew + ", so a merge could hide the new entries from its consumer groups, and make the next XADD fail; " + adviceInto))
		return nil
	case returns && halvesWrite:
		e.leaveForNow(leftOut.and(say("a write is undone whole or not at all, and " + advicePart)))
		return nil
	case halvesWrite, !returns && l.differs && !l.hasMerged:
		e.leave(leftOut)
		return nil
	}
	e.merges = returns
	if !returns {
		e.outcome = isDone
	}
	if e.promised {
		e.promised = false
		e.note(Unplanned, "%s, during the undo; it gets only its lost elements, so check what that client has done without them", changedIn.asConflict())
	}
	if e.listed {
		return nil
	}
	if e.gained {
		keeps := say("--merge only returns its lost elements, and leaves what the selected writes have added or replaced; " + adviceInto)
		e.notes = append(e.notes, keeps.and(e.deadlineAdvice()).on(e, Conflict))
	}
	if l.leftOut > 0 {
		e.notes = append(e.notes, leftOut.on(e, Note).risking(Omitted, l.leftOut))
	}
	if !returns {
		return nil
	}
	return e.noteMerge()
}

// noteMerge notes what a merge does to the deadline of a key, to its consumers, and to the order of its elements.
func (e *entry) noteMerge() error {
	if e.regainsDeadline() {
		e.note(Note, "it gets its former deadline, %s, at which its later writes expire too", Date(time.UnixMilli(e.deadline)))
	}
	if e.shortensLife() {
		e.note(Note, "%s, which PERSIST prevents", e.shorterLife())
	}
	if e.lostType == kv.TypeStream {
		return e.noteGroups()
	}
	if e.lostType != kv.TypeList {
		return nil
	}
	if err := e.noteOvertaking(); err != nil {
		return err
	}
	return e.noteLaterLoss()
}

// noteOvertaking notes a list whose lost elements were not the next ones for its consumers.
func (e *entry) noteOvertaking() error {
	if !e.now.Exists() {
		return nil
	}
	overtakes, err := e.lost.overtakes()
	if overtakes {
		e.note(Note, "its lost elements were not all at the %s end, so they return ahead of older ones that it still has; "+
			"--end names the other end, and several trims keep their order only in one undo", e.lost.side)
	}
	return err
}

// noteLaterLoss notes a list whose jobs would return in the wrong order, if a later deletion or trim was undone after this loss.
func (e *entry) noteLaterLoss() error {
	st, err := e.standing()
	if err != nil {
		return err
	}
	const advice = "if that was a mistake too, %s, or its elements will return ahead of these"
	if w := st.laterDeletion(); w != nil && e.cleared {
		e.note(Note, "it was deleted again in %v; "+advice, w, "undo it first")
	} else if w := e.lost.laterTrim(&st); w != nil {
		e.note(Note, "it was trimmed later, in %v; "+advice, w, "select both in one undo")
	}
	return nil
}
