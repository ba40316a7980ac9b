// Package undo takes writes back in a running group or cluster.
//
// An undo is an ordinary write of the former value, so it can be undone in turn. It must not overwrite a later write of a
// client. The log tells which keys a client has changed, but only up to its last slot. The guard of a transaction covers
// the rest, because it watches the keys since that slot.
//
// A guard also fails for harmless reasons: expiry, eviction, a shard move, or many removals of other keys. So a failed guard
// decides nothing. The undo reads on in the log, which tells the cause, and tries the remaining keys in another round.
//
// Invariants:
//  1. Only the log makes a key a conflict.
//  2. Without Overwrite, each write watches its keys since a slot up to which the plan has seen all their changes.
//  3. The first reading of the log fixes the selected writes.
package undo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"diskv/client"
	"diskv/cmd/internal/history"
	"diskv/internal/ingest"
)

// Options are the settings of an undo.
type Options struct {
	Selection *history.Selection
	Overwrite bool          // take the former value in a conflict
	Timeout   time.Duration // of a request, and of a wait without progress

	// Found gets each finding, and Progress the number of keys that are dealt with. One goroutine at a time calls them.
	Found    func(Finding)
	Progress func(done, total int64)
}

// Kind is the reason for a finding.
type Kind string

// The kinds of findings.
const (
	Conflict    Kind = "conflict"     // changed since, and left alone
	Overwritten Kind = "overwritten"  // changed since, and taken back anyway
	Expired     Kind = "expired"      // the former deadline has passed
	Refused     Kind = "refused"      // the group does not take the former value
	NeverUndone Kind = "never undone" // such as a change of users
	Note        Kind = "note"
)

// Finding is something that does not simply return to its former state.
type Finding struct {
	Kind Kind
	DB   int
	Key  []byte // nil: Text names the subject
	Text string
}

// Report counts keys, unless a field says otherwise.
type Report struct {
	Restored  int64 `json:"restored"`
	Deleted   int64 `json:"deleted"`
	Done      int64 `json:"done"` // by an earlier run, or absent then and now
	Expired   int64 `json:"expired"`
	Conflicts int64 `json:"conflicts"` // also indexes and libraries
	Refused   int64 `json:"refused"`   // the same
	Indexes   int64 `json:"indexes"`
	Libraries int64 `json:"libraries"`
	Evicted   int64 `json:"evicted"` // by the group, during the undo
}

// Undo is one undo. Its methods are for one goroutine, in the order Select, Plan, Apply.
type Undo struct {
	Options
	target *target
	limits ingest.Options
	plan   *plan
	logs   *logs
	tally  *tally

	view    *view    // the last reading
	pending []*entry // the keys that are still to write
}

// Select reads the log of a location up to the present, and finds the selected writes. It changes nothing.
func Select(ctx context.Context, c *client.Client, from *history.Source, o Options) (*Undo, error) {
	u := &Undo{Options: o, target: &target{client: c, timeout: o.Timeout}, plan: newPlan(*o.Selection), tally: &tally{found: o.Found}}
	u.logs = &logs{source: from, target: u.target, plan: u.plan}
	var err error
	u.limits.MaxValue, err = u.target.maxValue(ctx)
	if err != nil {
		return nil, err
	}
	u.view, err = u.logs.selectWrites(ctx)
	if err != nil {
		return nil, err
	}
	return u, nil
}

// Writes returns the number of the selected writes, and the first few of them.
func (u *Undo) Writes() (count int, first []*Write) { return u.plan.writes.count, u.plan.writes.first }

// Exact returns a selection of exactly the selected writes, which later writes do not join.
func (u *Undo) Exact() *history.Selection { return u.plan.writes.exact() }

// Plan passes on the findings, and returns what Apply would do now. It fails if the data does not fit.
func (u *Undo) Plan() (Report, error) {
	u.plan.noteKept()
	for _, f := range u.plan.notes {
		u.tally.find(f)
	}
	u.pending = u.sift(u.plan.sorted())
	u.plan.definitions.decide(u.view.survey, u.Overwrite, u.tally)
	planned := u.tally.report
	for _, e := range u.pending {
		planned.count(e)
	}
	for _, d := range u.plan.definitions.pending {
		*d.counter(&planned)++
	}
	if err := checkSizes(u.pending, u.limits); err != nil {
		return planned, err
	}
	return planned, checkMemory(u.view.survey, u.pending, u.plan, u.limits)
}

// Step is a key that an undo writes.
type Step struct {
	DB      int
	Key     []byte
	Deletes bool
}

// Steps returns the first keys that Apply would write.
func (u *Undo) Steps(most int) (steps []Step) {
	for _, e := range u.pending[:min(most, len(u.pending))] {
		steps = append(steps, Step{DB: int(e.db), Key: []byte(e.key), Deletes: e.deletes()})
	}
	return steps
}

// sift reports the entries that need no write, and returns the others in the memory of its argument.
func (u *Undo) sift(entries []*entry) (pending []*entry) {
	pending, now := entries[:0], u.view.now()
	for _, e := range entries {
		switch {
		case e.earlier.holds():
			u.tally.add(&u.tally.report.Done)
			continue
		case e.conflict != nil && !u.Overwrite:
			u.tally.find(e.finding(Conflict, e.conflict.asConflict()))
			continue
		case e.conflict != nil && !e.listed:
			e.listed = true
			u.tally.find(e.finding(Overwritten, e.conflict.asConflict()))
		}
		if deadline := e.deadline(); deadline != 0 && deadline <= now && !e.expired {
			e.expired = true
			u.tally.find(e.finding(Expired, "its former deadline has passed, at "+Date(time.UnixMilli(deadline))))
		}
		if !e.deletes() || e.now.Exists() {
			pending = append(pending, e)
		} else if !e.expired {
			u.tally.add(&u.tally.report.Done)
		}
	}
	clear(entries[len(pending):])
	return pending
}

// Apply carries the plan out. After an error, the report counts the work so far.
func (u *Undo) Apply(ctx context.Context) (Report, error) {
	if err := checkPermissions(ctx, u.target, u.view.sharded(), u.pending, u.plan.definitions.pending, u.limits); err != nil {
		return u.tally.report, err
	}
	before := u.view.survey
	err := u.plan.definitions.restore(ctx, u.target, u.tally) // first, so that the indexes take each key as it comes
	if err == nil {
		err = u.restoreKeys(ctx)
	}
	if err == nil {
		u.tally.report.Evicted = evictedSince(ctx, u.target, before)
	}
	return u.tally.report, err
}

// restoreKeys writes the pending keys, in as many rounds as their guards need.
func (u *Undo) restoreKeys(ctx context.Context) error {
	total := int64(len(u.pending))
	w := newWriter(u.target, u.limits, u.tally, !u.Overwrite)
	defer w.drafts.discard(ctx)
	advanced := time.Now()
	for len(u.pending) > 0 {
		left := len(u.pending)
		err := w.round(ctx, u.view, u.pending, func(written int64) { u.Progress(total-int64(left)+written, total) })
		if err != nil || w.written == int64(left) {
			return err
		}
		u.pending = u.plan.dropSettled(u.pending)
		u.view, err = u.logs.catchUp(ctx)
		if err != nil {
			return err
		}
		u.pending = u.sift(u.pending)
		if len(u.pending) < left {
			advanced = time.Now()
		} else if time.Since(advanced) > u.Timeout {
			return fmt.Errorf("%s stays unsafe to write after %v (--timeout): the group removes keys or moves shards faster than %s shows it; "+
				"repeat the undo at a quieter time, or with --overwrite", u.pending[0], u.Timeout, u.logs.source.Location)
		} else if err := pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// count adds a key that is written.
func (r *Report) count(e *entry) {
	switch {
	case e.expired: // its finding has counted it
	case e.deletes():
		r.Deleted++
	default:
		r.Restored++
	}
}

// tally collects the report from several goroutines.
type tally struct {
	mu     sync.Mutex
	report Report
	found  func(Finding)
}

// add increments a field of the report.
func (t *tally) add(field *int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	*field++
}

// written counts a key that the group has taken.
func (t *tally) written(e *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.report.count(e)
}

// find counts a finding, and passes it on.
func (t *tally) find(f Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch f.Kind {
	case Conflict:
		t.report.Conflicts++
	case Expired:
		t.report.Expired++
	case Refused:
		t.report.Refused++
	case Overwritten, NeverUndone, Note:
	}
	t.found(f)
}

// Date formats a time as the tools print it.
func Date(t time.Time) string { return t.UTC().Format(history.TimeLayout) }
