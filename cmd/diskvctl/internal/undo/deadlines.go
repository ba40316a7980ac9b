package undo

import (
	"bytes"
	"maps"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// A deadline removes data without any write. A former one that has passed does so at the restore, and a wrong one that
// stays with a conflict does so later. The plan tells of both.

// observeDeadline records what a later write of a client has done to the deadline of a key.
func (e *entry) observeDeadline(v *visit, c *history.Change) {
	if !c.After.Exists() {
		e.persisted = false
		e.redated = false
		return
	}
	if c.After.Deadline() == c.Before.Deadline() {
		return
	}
	if at := v.Time.UnixMilli(); !e.renewed() || at < e.renewedAt {
		e.renewedAt = at
	}
	keepsValue := c.Before.Exists() && c.After.Type() == c.Before.Type() && !changesString(c)
	e.persisted = keepsValue && c.After.Deadline() == 0
	e.redated = keepsValue && c.After.Deadline() != 0
}

// changesString reports whether a change of a key that keeps its type has given it another string. One that cannot be read counts as such.
func changesString(c *history.Change) bool {
	if c.After.Type() != kv.TypeString {
		return false
	}
	d, err := history.Compare(*c)
	return err != nil || !bytes.Equal(d.Before.String, d.After.String)
}

// replacesValue reports whether a change has put a new value in the place of an existing one.
func replacesValue(c *history.Change) bool {
	return c.After.Type() != c.Before.Type() || c.Discarded || changesString(c)
}

// renewed reports whether a later write has changed the deadline of the key.
func (e *entry) renewed() bool { return e.renewedAt != 0 }

// isKeptAlive reports whether a client has extended the life of the former value, at a time in Unix ms.
func (e *entry) isKeptAlive(now int64) bool {
	former, present := e.before.Deadline(), e.now.Deadline()
	renewedUnseen := e.unseen != nil && present != e.after.Deadline()
	if !e.now.Exists() || former == 0 || !e.renewed() && !renewedUnseen {
		return false
	}
	// After a deletion, the client has created a new key. Only a collection that was renewed in time would still have the former value.
	continued := e.before.Type() != kv.TypeString && e.renewed() && e.renewedAt < former
	if former <= now && !e.after.Exists() && !continued && !e.revived {
		return false
	}
	if present == 0 {
		return e.persisted
	}
	return present > max(former, now)
}

// keepsNewDeadline reports whether a client has given a deadline to a value that had none. That of a new key is not meant for the former value.
func (e *entry) keepsNewDeadline(now int64) bool {
	continued := e.before.Exists() && e.after.Exists() && e.now.Exists() && !e.cleared
	return continued && e.redated && e.before.Deadline() == 0 && e.now.Deadline() > now
}

// shortensLife reports whether a client has given the key a deadline at which its lost elements would not have expired.
func (e *entry) shortensLife() bool {
	if !e.now.Exists() || !e.renewed() || e.now.Deadline() <= e.decidedAt {
		return false
	}
	return e.deadline == 0 || e.now.Deadline() < e.deadline
}

func (e *entry) shorterLife() string {
	return "its lost elements would expire with the deadline that a client has set, at " + Date(time.UnixMilli(e.now.Deadline()))
}

// redating follows the deadline of a key between the decision on its merge and that merge.
type redating struct {
	expires  bool // the key had a deadline at the decision
	changed  bool // by a client
	merged   bool
	overrode bool // the merge has set a deadline that a client had just removed
	added    bool // the merge has met a deadline that a client had just added
}

func (r *redating) observe(v *visit, c *history.Change) {
	switch {
	case r.merged || !c.After.Exists():
	case v.mark.Kind == undomark.Merge:
		r.merged = true
		r.overrode = r.changed && c.Before.Exists() && c.Before.Deadline() == 0 && c.After.Deadline() != 0
		r.added = r.changed && c.Before.Exists() && c.Before.Deadline() != 0 && !r.expires
	case c.After.Deadline() != c.Before.Deadline():
		r.changed = true
	}
}

// isOutlived reports whether the selected writes have removed a value that would have expired by now, and a client has
// created the key again. Nothing of those writes is left to take back.
func (e *entry) isOutlived() bool { return e.expired && !e.after.Exists() && e.now.Exists() }

// fieldDeadlines returns the deadlines of the fields of a hash in Unix ms, and nil for any other value.
func fieldDeadlines(v kv.Value) (deadlines map[string]int64, _ error) {
	if !v.Exists() || v.Type() != kv.TypeHash {
		return nil, nil
	}
	item, err := v.Load()
	if err != nil {
		return nil, err
	}
	deadlines = map[string]int64{}
	for field, date := range item.Collection.ExpiryDates(v.WallOffset()) {
		deadlines[string(field)] = date
	}
	return deadlines, nil
}

// countLapsedFields returns the number of the live fields that a restore deletes, because their former deadlines have passed.
func (e *entry) countLapsedFields() (n int, _ error) {
	if e.revived || !e.now.Exists() || e.now.Type() != kv.TypeHash || e.now.ExpiredAt(e.decidedAt) {
		return 0, nil
	}
	lapsed, err := fieldDeadlines(e.before)
	maps.DeleteFunc(lapsed, func(_ string, date int64) bool { return date > e.decidedAt })
	if len(lapsed) == 0 {
		return 0, err
	}
	present, err := e.now.Load()
	if err != nil {
		return 0, err
	}
	for field, date := range present.Collection.ExpiryDates(e.now.WallOffset()) {
		if date <= e.decidedAt {
			delete(lapsed, string(field))
		}
	}
	for words := range present.Collection.Elements() {
		if _, found := lapsed[string(words[0])]; found {
			n++
		}
	}
	return n, nil
}

// noteLapsedFields counts and notes the live fields that the restore of a hash deletes.
func (e *entry) noteLapsedFields() error {
	n, err := e.countLapsedFields()
	if n > e.lapsedFields {
		e.noteRisk(Removed, n, "the undo deletes %s, whose former deadline has passed", cli.Count(n, "field"))
	}
	e.lapsedFields = n
	return err
}

// deadlineAdvice returns the end of the text of a conflict, if a deadline of the selected writes still runs, or has removed its elements.
func (e *entry) deadlineAdvice() remark {
	if e.hasMetWrongDeadline() {
		return say("its wrong deadline has passed, at %s: to return the elements that have expired, select this key with --since and --kind expiry --merge",
			Date(time.UnixMilli(e.after.Deadline())))
	}
	if !e.before.Exists() || !e.after.Exists() || !e.now.Exists() {
		return remark{}
	}
	former, wrong := e.before.Deadline(), e.after.Deadline()
	if wrong == 0 || wrong == former || e.renewed() || e.now.Deadline() == 0 {
		return e.fieldDeadlineAdvice()
	}
	const advice = "it still expires at %s, which PERSIST prevents"
	if former > e.decidedAt {
		return say(advice+", and PEXPIREAT with %d returns its former deadline", Date(time.UnixMilli(wrong)), former)
	}
	return say(advice, Date(time.UnixMilli(wrong)))
}

// fieldDeadlineAdvice is deadlineAdvice for the fields of a hash. A value that cannot be read gets no advice.
func (e *entry) fieldDeadlineAdvice() remark {
	wrong, _ := fieldDeadlines(e.after)
	if len(wrong) == 0 {
		return remark{}
	}
	former, _ := fieldDeadlines(e.before)
	present, _ := fieldDeadlines(e.now)
	maps.DeleteFunc(wrong, func(field string, date int64) bool { return date == former[field] || date != present[field] })
	if len(wrong) == 0 {
		return remark{}
	}
	return say("%s will still expire, which HPERSIST prevents", cli.Count(len(wrong), "field"))
}

// hasMetWrongDeadline reports whether a selected write has given a collection a deadline that has passed, and that no client has changed.
func (e *entry) hasMetWrongDeadline() bool {
	if !e.before.Exists() || !e.after.Exists() || !mergeable(e.after.Type()) {
		return false
	}
	wrong := e.after.Deadline()
	if wrong == 0 || wrong == e.before.Deadline() || wrong > e.decidedAt {
		return false
	}
	return !e.renewed() || e.renewedAt >= wrong
}
