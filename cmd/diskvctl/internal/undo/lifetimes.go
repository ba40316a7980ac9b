package undo

import (
	"slices"
	"time"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A wrong EXPIRE removes keys in the same minutes in which locks expire rightly. If they all returned without a deadline, no
// lock would ever be free again. So the plan follows the deadlines from the start of its selection, and an expired key gets
// the furthest one that it has had. If that has passed too, the key was meant to be gone, unless it once had none.
// A value that replaces another one and has its own deadline begins a new life.

// lifetime is what the log shows of the deadlines of a key. The zero value means that its past is unknown.
type lifetime struct {
	furthest int64 // Unix ms
	bounded  bool  // it has had a deadline all along
	meant    bool  // the operator skips the write that has set it, so the key has expired rightly
}

// hadNone reports whether the key is known to have been without a deadline.
func (l lifetime) hadNone() bool { return l.furthest != 0 && !l.bounded }

// lifetimes has the keys whose present deadline a client has set since the start of the selection. It is nil unless that has expiries.
type lifetimes map[groupKey]lifetime

func newLifetimes(s *history.Selection) lifetimes {
	if !slices.Contains(s.Kinds, history.KindExpiry) {
		return nil
	}
	return lifetimes{}
}

// follow records the deadlines that a write has changed.
func (ls lifetimes) follow(v *visit, s *history.Selection, skip []string) {
	if ls == nil {
		return
	}
	for c := range v.OfKeys(s) {
		key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
		before, after := deadlineOf(c.Before), deadlineOf(c.After)
		known, found := ls[key]
		switch {
		case after == 0:
			delete(ls, key)
		case before == after:
		case v.hasShape(skip) && isSooner(after, before):
			ls[key] = lifetime{furthest: after, bounded: true, meant: true}
		case before == 0:
			ls[key] = lifetime{furthest: after, bounded: !c.Before.Exists()}
		case replacesValue(&c):
			ls[key] = lifetime{furthest: after, bounded: true}
		default:
			ls[key] = lifetime{furthest: max(known.furthest, before, after), bounded: known.bounded || !found}
		}
	}
}

// of returns the lifetime of a key that an expiry removes.
func (ls lifetimes) of(v *visit, c *history.Change) lifetime {
	if v.Cause != history.Expiry || c.After.Exists() {
		return lifetime{}
	}
	return ls[groupKey{v.group, keyName{c.DB, string(c.Key)}}]
}

// hasOnlyCaused reports whether the selected writes of a key have only set deadlines, which all end with an expiry.
func (e *entry) hasOnlyCaused(v *visit, c *history.Change) bool {
	if e.altered || v.Cause != history.Expiry || c.After.Exists() && c.After.Deadline() != e.before.Deadline() {
		return false
	}
	former, errFormer := fieldDeadlines(e.before)
	present, errPresent := fieldDeadlines(c.Before)
	for field, date := range present {
		if date > v.Time.UnixMilli() && date != former[field] {
			return false
		}
	}
	return errFormer == nil && errPresent == nil
}

func deadlineOf(v kv.Value) int64 {
	if !v.Exists() {
		return 0
	}
	return v.Deadline()
}

// boundLifetimes decides which expired keys may return without a deadline: also those that the selection names, but no lock of a job queue.
func (p *plan) boundLifetimes() {
	for e := range p.each {
		switch {
		case !e.revived || e.life.meant:
		case e.queue != nil:
			e.life.bounded = e.life.bounded || jobs.IsLock(e.key)
		case p.namesKeys():
			e.life.bounded = false
		}
	}
}

// outlivesDeadline reports whether the key returns even if its deadline has passed.
func (e *entry) outlivesDeadline() bool { return e.revived && !e.life.bounded }

// noteEndlessKey tells of a key that had a deadline before the selection, and that the undo leaves without one.
func (u *Undo) noteEndlessKey(e *entry) {
	keepsPresent := e.outcome != writes || e.merges && !e.regainsDeadline()
	endless := !e.deletes() && e.deadline == 0
	if keepsPresent {
		endless = e.now.Exists() && e.now.Deadline() == 0 && !e.isOutlived()
	}
	if former := deadlineOf(e.before); endless && former != 0 && !e.revived && !e.copies {
		u.tally.find(e.risk(LostDeadline, 1, "it ends without a deadline, and stays until you run EXPIRE or delete it; its former one was %s", Date(time.UnixMilli(former))))
	}
}

// noteLostDeadlines tells of a key or of fields that return without their deadlines.
func (u *Undo) noteLostDeadlines(e *entry) error {
	if !e.revived || e.deletes() {
		return nil
	}
	keepsOwn := e.merges && deadlineOf(e.now) != 0
	if e.deadline == 0 && deadlineOf(e.before) != 0 && !keepsOwn {
		f := e.risk(LostDeadline, 1, "it returns without a deadline, because its former one has passed, and stays until you delete it; --key and --prefix select fewer keys")
		if e.copies {
			f.Kind = Note // programs look for it among the findings
		}
		u.tally.find(f)
	}
	fields, err := fieldDeadlines(e.before)
	passed := 0
	for _, date := range fields {
		if date <= e.decidedAt {
			passed++
		}
	}
	if passed > 0 {
		u.tally.find(e.risk(LostDeadline, passed, "%d of its fields return without a deadline, because their former ones have passed", passed))
	}
	return err
}
