package undo

import (
	"time"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
)

// The advice that ends the text of a conflict.
const (
	adviceMerge   = "--merge returns its lost elements, and keeps the later writes"
	advicePart    = "--merge --partial returns only the other lost elements"
	advicePreview = "the preview has not counted that: for a new plan, leave out --previewed and --yes"
	adviceInto    = "--into PREFIX restores its former value under another name"
	adviceCopies  = "--into PREFIX restores the former values under other names"
)

// outcome is what an undo does with a key.
type outcome uint8

const (
	writes    outcome = iota // it restores, merges or deletes it
	isDone                   // an undo has done that, or the key is absent then and now
	expires                  // its former value has expired, and nothing is to delete
	conflicts                // it stays as it is
)

// ruling is what becomes of a key. It follows from the history of that key, unless the graph holds it back.
type ruling struct {
	outcome   outcome
	why       remark       // of a conflict or an expiry
	changedIn *Write       // the later write that makes it a conflict, or that it loses
	heldBy    needs.Reason // needs.Member: nothing holds it back
	notes     []Finding    // that hold unless it is a conflict
	discards  int64        // the later writes that it loses

	replaces int // fields that its merge gives their former values; see fields.go

	merges     bool
	compares   bool // a script checks those fields, in place of a guard
	keepsGains bool // its merge leaves what the selected writes have added, or have dropped from a stream
	overwrites bool // its restore discards later writes
	absent     bool // it must end up absent, and is absent
	transient  bool // it was absent before too; see transient.go
	blocks     bool // it is done, but not in a way that lets the other keys of its writes return
	solvable   bool // a further undo, such as one with Merge, would solve its conflict
}

// leave makes the key a conflict.
func (v *ruling) leave(why remark) { *v = ruling{outcome: conflicts, why: why} }

// leaveForNow makes the key a conflict that a further undo would solve.
func (v *ruling) leaveForNow(why remark) {
	v.leave(why)
	v.solvable = true
}

// spare leaves the key its later writes.
func (v *ruling) spare() {
	v.overwrites = false
	v.discards = 0
}

func (e *entry) note(kind Kind, format string, args ...any) {
	e.notes = append(e.notes, e.finding(kind, format, args...))
}

// risk returns a finding that is only a risk.
func (e *entry) risk(r Risk, count int, format string, args ...any) Finding {
	return e.finding("", format, args...).risking(r, count)
}

// noteRisk adds a note that is also a risk.
func (e *entry) noteRisk(r Risk, count int, format string, args ...any) {
	e.notes = append(e.notes, e.finding(Note, format, args...).risking(r, count))
}

// judge gives a key the ruling that follows from its own history.
func (u *Undo) judge(e *entry) error {
	former := e.ruling
	e.ruling = ruling{}
	st, err := e.standing()
	if err != nil {
		return err
	}
	if u.judgeRepetition(e, &st) {
		if e.outcome == isDone && st.discards { // the restore may be a write of this run, whose reply was lost
			e.overwrites = former.overwrites
			e.discards = former.discards
		}
		return nil
	}
	since := e.changesSince(&st)
	e.setDeadline(u.view.now(), since.first != nil)
	if u.Overwrite && since.first != nil && e.keepsNewDeadline(e.decidedAt) {
		e.deadline = e.now.Deadline()
	}
	switch {
	case e.expired && e.revived: // it has expired rightly, whatever has become of its name
		e.ruling = ruling{outcome: expires, why: e.rightExpiry(), absent: !e.now.Exists()}
		return nil
	case since.first == nil:
	case e.isOutlived() && (u.Overwrite || u.Merge && e.selected.moment == e.first.moment): // a further loss may have a later deadline
		e.ruling = ruling{outcome: expires, why: say("%s, so it keeps what a client has written since", e.expiry())}
		return nil
	case !u.Overwrite:
		return u.judgeConflict(e, &st, since.first)
	case e.late != nil:
		e.leave(u.adviceForLateWrite())
		e.changedIn = e.late
		return nil
	default:
		e.ruling = ruling{overwrites: true, discards: since.writes, changedIn: since.first}
	}
	return e.judgeRestore()
}

func (u *Undo) adviceForLateWrite() remark {
	if u.Preview.IsSet() {
		return say(advicePreview)
	}
	return say("the plan has not counted that, so repeat the undo while no client writes this key")
}

// judgeRestore completes the ruling on a key that may get its former state.
func (e *entry) judgeRestore() error {
	switch {
	case !e.deletes():
		return e.noteLapsedFields()
	case e.now.Exists() && !e.now.ExpiredAt(e.decidedAt):
		if e.expired {
			e.noteRisk(Removed, 1, "the undo deletes it, because %s", e.expiry())
		}
		return nil
	case e.expired:
		e.outcome = expires
		e.why = say("%s", e.expiry())
	default:
		e.outcome = isDone
		e.transient = e.unit != nil && !e.now.Exists()
	}
	e.absent = true
	return nil
}

// judgeRepetition judges a key that earlier undos have finished, or left in a state that this one cannot build on. It returns
// whether the key is one.
func (u *Undo) judgeRepetition(e *entry, st *standing) (judged bool) {
	switch again := e.earlier.repeatedRemoval(); {
	case e.earlier.holds() && e.divides:
		e.leave(say("an earlier undo has written it, and a later write has changed it together with other keys: begin the selection after that undo"))
		return true
	case again != nil && e.before.Exists():
		e.leaveForNow(say("an earlier undo has restored it, and it was removed again in %v: to take that back, begin the selection at that slot", again))
		return true
	}
	if obstacle := e.obstacleOfRedo(st); !obstacle.isEmpty() {
		e.leave(obstacle)
		return true
	}
	if u.judgeDone(e, st) {
		return true
	}
	obstacle := u.obstacleOfEarlierUndo(e, st)
	if obstacle.isEmpty() {
		return false
	}
	e.leave(obstacle)
	return true
}

// judgeDone judges a key whose selected writes are all taken back, and returns whether it is one.
func (u *Undo) judgeDone(e *entry, st *standing) (done bool) {
	var merged map[moment]bool
	if !u.Merge && !st.hasUnfinishedMerge() { // a merge finds out by itself which elements are missing
		merged = st.merged()
	}
	copied := e.copies && e.earlier.holds()
	next := st.outstanding(merged)
	keepsWrite := next != nil && !copied // so that write must stay on its other keys too
	if keepsWrite && !e.earlier.covers(&event{moment: next.moment}) {
		return false
	}
	mayLackMovedValue := len(merged) > 0 || st.discards && !u.Overwrite // another key of its writes may have the only copy
	e.outcome = isDone
	e.blocks = keepsWrite || mayLackMovedValue
	if len(merged) > 0 && u.Overwrite && !e.skipped {
		e.note(Note, "an earlier undo has merged it, so --overwrite leaves it as it is, with its later writes; "+adviceInto)
	}
	return true
}

// obstacleOfEarlierUndo returns why this undo cannot build on the state in which an earlier one has left a key, or nothing.
func (u *Undo) obstacleOfEarlierUndo(e *entry, st *standing) remark {
	if e.earlier.holds() && e.earlier.followed {
		return say("the undo in slot %v has taken back only some of its selected writes, and later ones follow: select them with --slot; "+adviceInto, e.earlier.last.Position)
	}
	if obstacle := e.obstacleToRedo(st); !obstacle.isEmpty() && !u.Overwrite {
		return obstacle
	}
	passes := u.Overwrite && (e.unit == nil || u.Partial) // on the other keys of its unit, that undo may count as done
	if st.opaque == nil || passes {
		return remark{}
	}
	format := "the undo in %s may have returned it to a state before the selection"
	if u.Overwrite {
		format += ", so --overwrite could split its write, and needs --partial"
	}
	for _, s := range st.steps {
		if s.selected && st.opaque.before(s.moment) {
			return say(format+": to take back the writes after that undo, begin the selection at slot %v; "+adviceInto, st.opaque.write.Place(), s.Position)
		}
	}
	return say(format+"; "+adviceInto, st.opaque.write.Place())
}

// changesSince returns the later writes of clients that the key has, or may have.
func (e *entry) changesSince(st *standing) changesSince {
	v := st.changesSince()
	if v.first == nil && e.missed != nil {
		v = changesSince{first: e.missed, writes: 1}
	}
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
	if e.revived { // the log may show an expiry after that time
		now = max(now, e.first.Time.UnixMilli())
	}
	e.decidedAt = now
	e.deadline = max(e.before.Deadline(), e.life.furthest)
	passed := e.deadline != 0 && e.deadline <= now
	switch {
	case passed && e.life.bounded:
	case changedSince && e.isKeptAlive(now):
		e.deadline = e.now.Deadline()
		passed = false
	case passed && e.outlivesDeadline():
		e.deadline = 0
		passed = false
	}
	e.expired = passed || !e.revived && e.fieldsExpired()
}

// fieldsExpired reports whether the former value is a hash whose fields have all expired.
func (e *entry) fieldsExpired() bool {
	moment := e.decidedAt
	if former := e.before.Deadline(); former != 0 {
		moment = min(moment, former-1)
	}
	return e.before.ExpiredAt(moment)
}

// rightExpiry returns the text for a key that stays expired, although the selection has its expiry.
func (e *entry) rightExpiry() remark {
	const text = "the furthest deadline that it has had has passed, at %s"
	if e.queue != nil || e.life.meant {
		return say(text, Date(time.UnixMilli(e.deadline)))
	}
	return say(text+"; --key or --prefix returns it without one", Date(time.UnixMilli(e.deadline)))
}

func (e *entry) expiry() string {
	if e.deadline == 0 || e.deadline > e.decidedAt {
		return "the deadlines of all its former fields have passed"
	}
	return "its former deadline has passed, at " + Date(time.UnixMilli(e.deadline))
}
