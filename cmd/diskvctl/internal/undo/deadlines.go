package undo

import (
	"fmt"
	"maps"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/kv"
)

// A deadline removes data without any write. A former one that has passed does so at the restore, and a wrong one that
// stays with a conflict does so later. The plan tells of both.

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

// noteLapsedFields counts and reports the live fields that the restore of a hash deletes.
func (u *Undo) noteLapsedFields(e *entry) error {
	n, err := e.countLapsedFields()
	if err != nil {
		return e.unreadable(err)
	}
	if n > e.lapsedFields {
		u.tally.find(e.finding(Note, "the undo deletes "+cli.Count(n, "field")+", whose former deadline has passed"))
	}
	e.lapsedFields = n
	return nil
}

// deadlineAdvice returns the end of the text of a conflict, if a deadline of the selected writes still runs.
func (e *entry) deadlineAdvice() string {
	if !e.before.Exists() || !e.after.Exists() || !e.now.Exists() {
		return ""
	}
	former, wrong := e.before.Deadline(), e.after.Deadline()
	if wrong == 0 || wrong == former || e.renewed || e.now.Deadline() == 0 {
		return e.fieldDeadlineAdvice()
	}
	advice := "; it still expires at " + Date(time.UnixMilli(wrong)) + ", which PERSIST prevents"
	if former > e.decidedAt {
		advice += fmt.Sprintf(", and PEXPIREAT with %d returns its former deadline", former)
	}
	return advice
}

// fieldDeadlineAdvice is deadlineAdvice for the fields of a hash. A value that cannot be read gets no advice.
func (e *entry) fieldDeadlineAdvice() string {
	wrong, _ := fieldDeadlines(e.after)
	if len(wrong) == 0 {
		return ""
	}
	former, _ := fieldDeadlines(e.before)
	present, _ := fieldDeadlines(e.now)
	maps.DeleteFunc(wrong, func(field string, date int64) bool { return date == former[field] || date != present[field] })
	if len(wrong) == 0 {
		return ""
	}
	return "; " + cli.Count(len(wrong), "field") + " will still expire, which HPERSIST prevents"
}
