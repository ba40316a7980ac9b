package undo

import (
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/kv"
)

// judgeConflict judges a key that a client has changed since: it gets its former fields, merges, or stays.
func (u *Undo) judgeConflict(e *entry, st *standing, changedIn *Write) error {
	if e.fields == nil || e.unseen != nil || changedIn.Slot == "" || e.mixed || e.expired {
		return u.judgeLosses(e, st, changedIn)
	}
	fields, err := e.planFields()
	if err != nil {
		return err
	}
	advice, plain := u.adviceForFields(e, fields)
	accepted := fields.isWhole() || u.Fields && !fields.keeps && (e.unit == nil || u.Partial) // as the first run has
	switch {
	case u.Fields && plain:
		u.replaceFields(e, fields)
		return nil
	case fields.wasUndone && accepted && len(fields.returning) == 0 && (u.Fields || !e.shrank):
		e.outcome = isDone
		return nil
	}
	err = u.judgeLosses(e, st, changedIn)
	if e.outcome == conflicts {
		e.why = advice.and(e.why)
	} else if !advice.isEmpty() && !e.listed {
		e.notes = append(e.notes, advice.on(e, Note))
	}
	return err
}

// judgeLosses is judgeConflict for a key that gets no former fields.
func (u *Undo) judgeLosses(e *entry, st *standing, changedIn *Write) error {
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
	case !needsDraft(e.lostType) && st.isRebuilt():
		e.leave(say("a transaction or script has replaced it since, so its lost elements stay away; " + adviceInto))
	case e.exchanged && !u.Partial:
		e.leaveForNow(say("a write has both removed elements and changed others, and is undone whole or not at all; --merge --partial returns only the lost elements, and " + adviceInto))
	case !u.Merge:
		return u.adviseMerge(e, changedIn)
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

// adviseMerge makes a key a conflict, with the advice that a trial of its merge yields.
func (u *Undo) adviseMerge(e *entry, changedIn *Write) error {
	trial := *e
	trial.lost = new(*e.lost)
	trial.notes = nil
	obstacle := u.obstacleToMerge(&trial)
	if obstacle.isEmpty() {
		trial.listed = true // so it notes nothing
		if err := u.judgeMerge(&trial, changedIn); err != nil {
			return err
		}
	}
	switch {
	case !obstacle.isEmpty():
		e.leaveForNow(say("--merge cannot return its lost elements yet").and(obstacle))
	case trial.merges:
		e.leaveForNow(say(adviceMerge))
	case trial.solvable:
		e.leaveForNow(trial.why)
	case trial.lost.anew:
		e.leave(trial.why)
	default:
		e.leave(say("none of its lost elements can return; " + adviceInto))
	}
	e.changedIn = changedIn
	return nil
}

// mayMerge reports whether a merge can return what the selected writes have removed from a key.
func (e *entry) mayMerge() bool {
	switch {
	case e.lost == nil || !e.shrank || e.mixed || e.expired:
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
	switch {
	case e.lacksTime(u.view.localTime(e.deadline)):
		return say("its lost elements expire too soon for a merge, at %s; "+adviceInto, Date(time.UnixMilli(e.deadline)))
	case e.shortensLife() && e.unit != nil && !u.Partial: // the other keys of its write may have the only other copy
		return say("%s: run PERSIST first, or add --partial", e.shorterLife())
	case e.lostType == kv.TypeList && e.lost.end(u.End) == "":
		return say("the log does not tell at which end its consumers take elements: add --end left or --end right")
	}
	return remark{}
}

// namedWrites is the most writes that the advice on one key names.
const namedWrites = 8

// judgeMerge finds the elements that return to a key.
func (u *Undo) judgeMerge(e *entry, changedIn *Write) error {
	l := e.lost
	l.deadline = u.view.localTime(e.deadline)
	if err := l.collect(e, u.End); err != nil {
		return err
	}
	leftOut := say("--merge leaves out %s that a client has written since; "+adviceInto, cli.Count(l.leftOut, "element"))
	returns, halvesWrite := l.length()+len(l.groups) > 0, l.leftOut > 0 && e.unit != nil && !u.Partial
	switch {
	case l.tangled:
		e.leaveForNow(say("%d writes have removed its elements, which may be too many to put in order in memory: "+
			"merge one write at a time, the newest first: %s", len(l.writes), "--slot "+strings.Join(l.writes[:min(len(l.writes), namedWrites)], ", then --slot ")))
		return nil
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
	e.keepsGains = e.gained || e.dropped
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
	if e.keepsGains {
		keeps := say("--merge only returns its lost elements, and leaves what the selected writes have added or replaced; " + adviceInto)
		e.notes = append(e.notes, keeps.and(e.deadlineAdvice()).on(e, Conflict))
	}
	if l.leftOut > 0 {
		e.notes = append(e.notes, leftOut.on(e, Note).risking(Omitted, l.leftOut))
	}
	if !returns {
		return nil
	}
	return u.noteMerge(e)
}

// noteMerge notes what a merge does to the deadline of a key, to its consumers, and to the order of its elements.
func (u *Undo) noteMerge(e *entry) error {
	if e.regainsDeadline() && e.now.Exists() {
		e.noteRisk(Removed, 1, "it gets its former deadline, %s, at which its later writes expire too", Date(time.UnixMilli(e.deadline)))
	}
	if e.shortensLife() {
		e.noteRisk(Removed, 1, "%s, which PERSIST prevents", e.shorterLife())
	}
	st, err := e.standing()
	if err != nil {
		return err
	}
	if e.lostType == kv.TypeStream {
		return e.noteGroups(&st)
	}
	deletions := st.laterDeletions()
	if e.lostType != kv.TypeList {
		e.noteRevived(deletions)
		return nil
	}
	if len(deletions) > 0 && e.cleared {
		e.note(Note, "it was deleted again in %v; if that was a mistake too, undo it first, or its elements will return ahead of these", deletions[0].write)
	}
	return e.noteOvertaking()
}

// noteRevived notes the merge of a hash, set or sorted set that clients have begun anew since.
func (e *entry) noteRevived(deletions []*step) {
	if len(deletions) == 0 {
		return
	}
	n := len(e.lost.elements)
	e.noteRisk(Released, n, "it was deleted or replaced in %v, and gets back %s that this write would have removed too", deletions[0].write, cli.Count(n, "element"))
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
