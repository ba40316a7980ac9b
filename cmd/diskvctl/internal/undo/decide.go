package undo

import (
	"fmt"
	"slices"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/release"
	"diskv/kv"
)

// The advice that ends the text of a conflict.
const (
	adviceMerge   = "--merge returns its lost elements, and keeps the later writes"
	advicePart    = "--merge --partial returns only the other lost elements"
	advicePreview = "the preview has not counted that: for a new plan, leave out --previewed and --yes"
	adviceInto    = "--into PREFIX restores its former value under another name"
	adviceCopies  = "--into PREFIX restores the former values under other names"
)

// sift reports the entries that need no write, and returns the others in the memory of its argument.
func (u *Undo) sift(entries []*entry) ([]*entry, error) {
	if err := u.plan.followTakings(); err != nil {
		return nil, err
	}
	pending := entries[:0]
	for run := range runs(entries) {
		var kept []*entry
		for _, e := range run {
			writes, err := u.decide(e)
			if err != nil {
				return nil, err
			}
			if !writes {
				continue
			}
			if u.holdCut(e) {
				continue
			}
			stays, err := u.holdDerived(e)
			if err != nil {
				return nil, err
			}
			if !stays {
				kept = append(kept, e)
			}
		}
		kept, err := u.holdBack(kept)
		if err != nil {
			return nil, err
		}
		u.spareHeldBack(run)
		u.noteHalfUndone(run)
		pending = append(pending, u.withTransient(kept, run)...)
	}
	clear(entries[len(pending):])
	return u.holdQueues(pending)
}

// holdCut reports a key whose write the selection has only in part, and returns whether it stays.
func (u *Undo) holdCut(e *entry) (stays bool) {
	if !e.cut || u.Partial {
		return false
	}
	u.awaitsMerge = true
	u.leave(e, "the selection leaves out other keys of its write, and a write is undone whole or not at all: "+
		"widen --key, --prefix or --db, or add --partial, which takes back only a part")
	return true
}

// decide sets what becomes of a key by itself, and returns whether that takes a write. It reports the other keys.
func (u *Undo) decide(e *entry) (writes bool, _ error) {
	e.transient = false
	e.needsNoWrite = false
	if e.earlier.holds() && e.divides {
		u.leave(e, "an earlier undo has written it, and a later write has changed it together with other keys: begin the selection after that undo")
		return false, nil
	}
	if again := e.earlier.repeatedRemoval(); again != nil && e.before.Exists() {
		u.awaitsMerge = true
		u.leave(e, fmt.Sprintf("an earlier undo has restored it, and it was removed again in %v: to take that back, begin the selection at that slot", again))
		return false, nil
	}
	st, err := e.standing()
	if err != nil {
		return false, err
	}
	if obstacle := e.obstacleOfRedo(&st); obstacle != "" {
		u.leave(e, obstacle)
		return false, nil
	}
	if u.skipDone(e, &st) {
		return false, nil
	}
	conflict := e.judge(&st)
	if obstacle := u.obstacleOfEarlierUndo(e, &st); obstacle != "" {
		u.leave(e, obstacle)
		return false, nil
	}
	e.setDeadline(u.view.now(), conflict.first != nil)
	if u.Overwrite && conflict.first != nil && e.keepsNewDeadline(e.decidedAt) {
		e.deadline = e.now.Deadline()
	}
	e.merges = false
	switch {
	case conflict.first == nil:
		u.spare(e)
	case e.isOutlived() && (u.Overwrite || u.Merge && e.selected.moment == e.first.moment): // a further loss may have a later deadline
		u.spare(e)
		u.tally.find(e.finding(Expired, e.expiry()+", so it keeps what a client has written since"))
		return false, nil
	case !u.Overwrite:
		return u.decideConflict(e, conflict.first)
	case e.late != nil && u.Preview.IsSet():
		u.leave(e, e.late.asConflict()+"; "+advicePreview)
		return false, nil
	case e.late != nil:
		u.leave(e, e.late.asConflict()+"; the plan has not counted that, so repeat the undo while no client writes this key")
		return false, nil
	case e.listed:
		u.discard(e, conflict.writes)
	default:
		e.listed = true
		u.discard(e, conflict.writes)
		u.unlisted = append(u.unlisted, overwrite{e, conflict.first})
	}
	switch {
	case !e.deletes():
		return true, u.noteLapsedFields(e)
	case e.now.Exists() && !e.now.ExpiredAt(e.decidedAt):
		if e.expired {
			u.tally.find(e.finding(Note, "the undo deletes it, because "+e.expiry()))
		}
		return true, nil
	case e.expired:
		u.tally.find(e.finding(Expired, e.expiry()))
	default:
		e.transient = e.unit != nil && !e.now.Exists()
		u.countDone(e)
	}
	e.needsNoWrite = true
	return false, nil
}

// countDone counts a key as done, once.
func (u *Undo) countDone(e *entry) {
	if !e.skipped {
		e.skipped = true
		u.tally.add(&u.tally.report.Done)
	}
}

// skipDone reports a key whose selected writes are all taken back, and returns whether it is one.
func (u *Undo) skipDone(e *entry, st *standing) bool {
	var merged map[moment]bool
	if !u.Merge && !st.hasUnfinishedMerge() { // a merge finds out by itself which elements are missing
		merged = st.merged()
	}
	copied := e.copies && e.earlier.holds()
	next := st.outstanding(merged)
	if next != nil && !copied && !e.earlier.covers(&event{moment: next.moment}) {
		return false
	}
	if next != nil && !copied { // that write stays on this key, so it must stay on its other keys
		e.block()
	}
	if len(merged) > 0 || st.discards && !u.Overwrite { // another key of its writes may have the only copy of a moved value
		e.block()
	}
	if len(merged) > 0 && u.Overwrite && !e.skipped {
		u.tally.find(e.finding(Note, "an earlier undo has merged it, so --overwrite leaves it as it is, with its later writes; "+adviceInto))
	}
	if !st.discards { // otherwise the restore may be a write of this run, whose reply was lost
		u.spare(e)
	}
	u.countDone(e)
	return true
}

// obstacleOfEarlierUndo returns the text of a conflict if an earlier undo has left a key in a state that this one cannot build on, or "".
func (u *Undo) obstacleOfEarlierUndo(e *entry, st *standing) string {
	if e.earlier.holds() && e.earlier.followed {
		return fmt.Sprintf("the undo in slot %v has taken back only some of its selected writes, and later ones follow: select them with --slot; %s", e.earlier.last.Position, adviceInto)
	}
	if obstacle := e.obstacleToRedo(st); obstacle != "" && !u.Overwrite {
		return obstacle
	}
	passes := u.Overwrite && (e.unit == nil || u.Partial) // on the other keys of its unit, that undo may count as done
	if st.opaque == nil || passes {
		return ""
	}
	text := fmt.Sprintf("the undo in %s may have returned it to a state before the selection", st.opaque.write.Place())
	if u.Overwrite {
		text += ", so --overwrite could split its write, and needs --partial"
	}
	for _, s := range st.steps {
		if s.selected && st.opaque.before(s.moment) {
			return fmt.Sprintf("%s: to take back the writes after that undo, begin the selection at slot %v; %s", text, s.Position, adviceInto)
		}
	}
	return text + "; " + adviceInto
}

// judge returns the later writes of clients that the key has, or may have.
func (e *entry) judge(st *standing) changesSince {
	v := st.changesSince()
	if v.first == nil {
		v.first = e.unseen
	}
	if v.first == nil && e.arrival != nil && !e.now.Exists() && e.last != nil && e.last.before(e.arrival.moment) {
		v.first = e.arrival.Write // a group that no longer exists has written it
	}
	return v
}

// setDeadline sets the deadline that the key gets at a time in Unix ms, and whether that has passed.
func (e *entry) setDeadline(now int64, changedSince bool) {
	e.decidedAt = now
	e.deadline = e.before.Deadline()
	passed := e.deadline != 0 && e.deadline <= now
	switch {
	case changedSince && e.isKeptAlive(now):
		e.deadline = e.now.Deadline()
		passed = false
	case e.revived && passed:
		e.deadline = 0
	}
	e.expired = !e.revived && (passed || e.fieldsExpired())
}

// fieldsExpired reports whether the former value is a hash whose fields have all expired.
func (e *entry) fieldsExpired() bool {
	moment := e.decidedAt
	if former := e.before.Deadline(); former != 0 {
		moment = min(moment, former-1)
	}
	return e.before.ExpiredAt(moment)
}

func (e *entry) expiry() string {
	if e.deadline == 0 || e.deadline > e.decidedAt {
		return "the deadlines of all its former fields have passed"
	}
	return "its former deadline has passed, at " + Date(time.UnixMilli(e.deadline))
}

// decideConflict plans the merge of a key that a client has changed, or else reports the conflict.
func (u *Undo) decideConflict(e *entry, conflict *Write) (writes bool, _ error) {
	advice := adviceInto
	if e.countsIDs {
		advice = u.adviceForCounter(e)
	}
	switch {
	case !e.before.Exists() && !e.shrank:
		advice = "--overwrite deletes it"
	case e.unseen != nil:
		conflict = e.unseen
	case !e.mayMerge() || conflict.Slot == "":
	case e.exchanged && !u.Partial:
		advice = "a write has both removed elements and changed others, and is undone whole or not at all; --merge --partial returns only the lost elements, and " + adviceInto
		u.awaitsMerge = true
	case !u.Merge:
		advice = adviceMerge
		u.awaitsMerge = true
	default:
		e.lost.deadline = u.view.localTime(e.deadline)
		advice = u.obstacleToMerge(e)
		if advice == "" {
			u.noteUnplanned(e, conflict)
			return u.decideMerge(e)
		}
		u.awaitsMerge = true
	}
	u.leave(e, conflict.asConflict()+"; "+advice)
	return false, nil
}

// noteUnplanned reports a key that a client has changed between the plan and its restore.
func (u *Undo) noteUnplanned(e *entry, conflict *Write) {
	if e.promised {
		e.promised = false
		u.tally.find(e.finding(Unplanned, conflict.asConflict()+", during the undo; it gets only its lost elements, so check what that client has done without them"))
	}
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

// obstacleToMerge returns the next step if a key cannot be merged yet, or "".
func (u *Undo) obstacleToMerge(e *entry) string {
	owner := u.view.owners[e.shard]
	if needsDraft(e.lostType) && owner != nil && release.Lacks(owner.facts.Level, release.Merges) {
		return fmt.Sprintf("--merge of a %v needs feature level %v: see diskvctl upgrade status", e.lostType, release.Merges)
	}
	if e.lacksTime() {
		return "its lost elements expire too soon for a merge, at " + Date(time.UnixMilli(e.deadline)) + "; " + adviceInto
	}
	if e.shortensLife() && e.unit != nil && !u.Partial { // the other keys of its write may have the only other copy
		return e.shorterLife() + ": run PERSIST first, or add --partial"
	}
	if e.lostType == kv.TypeList && e.lost.end(u.End) == "" {
		return "the log does not tell at which end its consumers take elements: add --end left or --end right"
	}
	return ""
}

// decideMerge finds the elements that return to a key.
func (u *Undo) decideMerge(e *entry) (writes bool, _ error) {
	if err := e.lost.collect(e, u.End); err != nil {
		return false, e.unreadable(err)
	}
	if e.gained && !e.listed {
		u.tally.find(e.finding(Conflict, "--merge only returns its lost elements, and leaves what the selected writes have added or replaced; "+adviceInto+e.deadlineAdvice()))
	}
	leftOut := fmt.Sprintf("--merge leaves out %s that a client has written since; %s", cli.Count(e.lost.leftOut, "element"), adviceInto)
	nothingReturns := len(e.lost.elements)+len(e.lost.groups) == 0
	if e.lost.anew && !nothingReturns {
		u.leave(e, idsBeganAnew+", so a merge could hide the new entries from its consumer groups, and make the next XADD fail; "+adviceInto)
		return false, nil
	}
	if e.lost.leftOut > 0 && e.unit != nil && !u.Partial {
		if !nothingReturns {
			leftOut += "; a write is undone whole or not at all, and " + advicePart
		}
		u.leave(e, leftOut)
		return false, nil
	}
	if nothingReturns && e.lost.differs && !e.lost.hasMerged {
		u.leave(e, leftOut)
		return false, nil
	}
	if e.lost.leftOut > 0 && !e.listed {
		u.tally.find(e.finding(Note, leftOut))
	}
	if nothingReturns {
		u.tally.add(&u.tally.report.Done)
		return false, nil
	}
	e.merges = true
	if e.listed {
		return true, nil
	}
	e.listed = true
	if e.regainsDeadline() {
		u.tally.find(e.finding(Note, "it gets its former deadline, "+Date(time.UnixMilli(e.deadline))+", at which its later writes expire too"))
	}
	if e.shortensLife() {
		u.tally.find(e.finding(Note, e.shorterLife()+", which PERSIST prevents"))
	}
	if e.lostType == kv.TypeStream {
		return true, u.noteGroups(e)
	}
	if err := u.noteOvertaking(e); err != nil {
		return false, e.unreadable(err)
	}
	return true, u.noteLaterLoss(e)
}

// noteUndoneAdditions tells of the collections from which a merge takes elements away. That happens if its selection has all
// later writes, such as the pushes in an open range, because the key is then no conflict.
func (u *Undo) noteUndoneAdditions() {
	if !u.Merge {
		return
	}
	for _, e := range u.pending {
		if !e.merges && !e.overwrites && e.shrank && e.gained && e.now.Exists() {
			u.tally.find(e.finding(Note, "the selection also has writes that have added to it, and the undo removes what they have added, despite --merge: "+
				"to keep that, select only the loss, with --kind deletion or --slot"))
		}
	}
}

// noteOvertaking tells of a list whose lost elements were not the next ones for its consumers.
func (u *Undo) noteOvertaking(e *entry) error {
	if e.lostType != kv.TypeList || !e.now.Exists() {
		return nil
	}
	overtakes, err := e.lost.overtakes()
	if overtakes {
		u.tally.find(e.finding(Note, "its lost elements were not all at the "+e.lost.side+" end, so they return ahead of older ones that it still has; "+
			"--end names the other end, and several trims keep their order only in one undo"))
	}
	return err
}

// noteLaterLoss tells of a list whose jobs would return in the wrong order, if a later deletion or trim was undone after this loss.
func (u *Undo) noteLaterLoss(e *entry) error {
	if e.lostType != kv.TypeList {
		return nil
	}
	st, err := e.standing()
	if err != nil {
		return err
	}
	const advice = "if that was a mistake too, %s, or its elements will return ahead of these"
	if w := st.laterDeletion(); w != nil && e.cleared {
		u.tally.find(e.finding(Note, fmt.Sprintf("it was deleted again in %v; "+advice, w, "undo it first")))
	} else if w := e.lost.laterTrim(&st); w != nil {
		u.tally.find(e.finding(Note, fmt.Sprintf("it was trimmed later, in %v; "+advice, w, "select both in one undo")))
	}
	return nil
}

// leave reports a conflict, which holds back the other keys of its unit.
func (u *Undo) leave(e *entry, text string) {
	e.block()
	u.spare(e)
	u.tally.find(e.finding(Conflict, text+e.deadlineAdvice()))
}

// block records that a key stays as it is.
func (e *entry) block() {
	e.stays = true
	if e.unit != nil && e.unit.blocker == nil {
		e.unit.blocker = e
	}
}

// noteSecondCopies tells of the queues that get elements back, although the key to which these have moved stays.
func (u *Undo) noteSecondCopies(unit *unit, pending []*entry) error {
	inStreams, inQueues := stranded{}, stranded{}
	arrived := func(v kv.Value) stranded { // a count in a stream of events may equal the id of a job
		if v.Type() == kv.TypeStream {
			return inStreams
		}
		return inQueues
	}
	for _, e := range unit.members {
		if !e.stays || !e.after.Exists() || !isQueueType(e.after.Type()) {
			continue
		}
		if err := arrived(e.after).add(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.after, After: e.before}); err != nil {
			return err
		}
	}
	for _, e := range pending {
		if e.warned || !e.isConsumed() {
			continue
		}
		lost, err := contentOnlyIn(e.before, e.after, int(e.db), []byte(e.key))
		if err != nil {
			return err
		}
		e.warned = slices.ContainsFunc(lost, func(hash uint64) bool { return arrived(e.before)[hash] })
		if e.warned {
			u.tally.find(e.finding(Note, "its elements have moved to a key that stays, and they all return, also those that workers have taken from there: such jobs run twice"))
		}
	}
	return nil
}

// holdBack reports those pending keys of one unit that must stay, and returns the others.
func (u *Undo) holdBack(pending []*entry) (rest []*entry, _ error) {
	if len(pending) == 0 || pending[0].unit == nil {
		return pending, nil
	}
	unit := pending[0].unit
	if len(unit.outside) > 0 || slices.ContainsFunc(unit.members, (*entry).mergesInPart) || unit.blocker != nil {
		held, err := unit.onlyCopies(pending, u.plan.derivations.newDescent())
		if err != nil {
			return nil, err
		}
		for _, e := range pending {
			if held[e] != "" {
				u.leave(e, held[e])
			} else {
				rest = append(rest, e)
			}
		}
		pending = rest
	}
	if unit.blocker == nil {
		return pending, nil
	}
	if u.Partial {
		return pending, u.noteSecondCopies(unit, pending)
	}
	for _, e := range pending {
		u.leave(e, fmt.Sprintf("held back by %v, because a write is undone whole or not at all; --partial undoes it alone", unit.blocker))
	}
	return nil, nil
}
