package undo

import (
	"fmt"
	"strings"
	"sync"
)

// Kind is the reason for a finding.
type Kind string

// The kinds of findings.
const (
	Conflict    Kind = "conflict"     // changed since, and left alone or only merged
	Overwritten Kind = "overwritten"  // changed since, and taken back anyway
	Split       Kind = "split"        // it loses a later write, which stays on other keys
	Expired     Kind = "expired"      // the former deadline has passed
	Refused     Kind = "refused"      // the group does not take the former value
	NeverUndone Kind = "never undone" // such as a change of users
	Unplanned   Kind = "unplanned"    // changed after the plan, so it gets less than that has said
	Note        Kind = "note"
)

// Risk is a damage that an undo does, or leaves.
type Risk string

// The risks.
const (
	RunAgain     Risk = "run_again"     // jobs or entries that were reserved, active, pending or popped
	NeverRun     Risk = "never_run"     // jobs that lack their data, their id or their parent
	SharedIDs    Risk = "shared_ids"    // queues whose new jobs have taken old ids
	Missed       Risk = "missed"        // entries that a consumer group will not get
	LostDeadline Risk = "lost_deadline" // keys or fields that return without one
	Omitted      Risk = "omitted"       // elements or values that do not return
	Removed      Risk = "removed"       // keys that lose what clients may need
	Released     Risk = "released"      // keys that return although clients may have removed them since
)

// Finding is something that does not simply return to its former state.
type Finding struct {
	Kind Kind // empty if it is only a risk
	DB   int
	Key  []byte // nil: Text names the subject
	Text string
	// Reason is the same for the findings whose texts differ only in names and numbers. It is empty if each one needs its own line.
	Reason string
	Risk   Risk // empty: none
	Count  int  // of what is at risk; 0: unknown
}

// risking returns the finding as a risk.
func (f Finding) risking(r Risk, count int) Finding {
	f.Risk = r
	f.Count = count
	return f
}

// alone returns the finding as one that no summary may join with others.
func (f Finding) alone() Finding {
	f.Reason = ""
	return f
}

// remark is a text together with its format, by which a summary groups findings.
type remark struct{ format, text string }

func say(format string, args ...any) remark {
	if len(args) == 0 {
		return remark{format, format}
	}
	return remark{format, fmt.Sprintf(format, args...)}
}

func (r remark) isEmpty() bool { return r.text == "" }

// and returns two remarks as one. Each may be empty.
func (r remark) and(next remark) remark {
	if r.isEmpty() || next.isEmpty() {
		return remark{r.format + next.format, r.text + next.text}
	}
	return remark{r.format + "; " + next.format, r.text + "; " + next.text}
}

// withoutLastClause returns the remark without what follows its last semicolon.
func (r remark) withoutLastClause() remark {
	i, j := strings.LastIndex(r.format, "; "), strings.LastIndex(r.text, "; ")
	if i < 0 {
		return say(adviceInto)
	}
	return remark{r.format[:i], r.text[:j]}
}

// on returns the remark as a finding on a key.
func (r remark) on(e *entry, kind Kind) Finding {
	return Finding{Kind: kind, DB: int(e.db), Key: append([]byte{}, e.key...), Text: r.text, Reason: r.format}
}

func (e *entry) finding(kind Kind, format string, args ...any) Finding {
	return say(format, args...).on(e, kind)
}

// Report counts keys, unless a field says otherwise.
type Report struct {
	Restored       int64 `json:"restored"`
	Deleted        int64 `json:"deleted"`
	Fields         int64 `json:"deleted_fields"` // of restored hashes, because their former deadlines have passed
	Merged         int64 `json:"merged"`
	Elements       int64 `json:"elements"`        // that return to the merged keys
	ReplacedFields int64 `json:"replaced_fields"` // that get their former values in the merged keys
	Done           int64 `json:"done"`            // by an earlier run, or absent then and now
	Expired        int64 `json:"expired"`         // neither restored nor deleted
	Conflicts      int64 `json:"conflicts"`       // also indexes and libraries
	Refused        int64 `json:"refused"`         // the same
	Unplanned      int64 `json:"unplanned"`       // whose write has ended otherwise than the plan has said
	Indexes        int64 `json:"indexes"`
	Libraries      int64 `json:"libraries"`
	Evicted        int64 `json:"evicted"` // by the group, during the undo

	// MergedConflicts are both in Merged and in Conflicts, because they keep what the selected writes have added or replaced.
	MergedConflicts int64 `json:"-"`
}

// count adds a key that is written.
func (r *Report) count(e *entry) {
	if e.transient {
		return
	}
	switch {
	case e.merges:
		r.Merged++
		r.Elements += int64(e.lost.length() - e.taken - e.replaces)
		r.ReplacedFields += int64(e.replaces)
		if e.keepsGains {
			r.MergedConflicts++
		}
	case e.deletes():
		r.Deleted++
	default:
		r.Restored++
		r.Fields += int64(e.lapsedFields)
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

// takeBackElements corrects the count of a merge that has returned fewer elements.
func (t *tally) takeBackElements(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.report.Elements -= int64(n)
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
	case Unplanned:
		t.report.Unplanned++
	case Overwritten, Split, NeverUndone, Note:
	}
	if t.found != nil {
		t.found(f)
	}
}
