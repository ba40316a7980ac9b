package undo

import (
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A loop may delete the hash of a BullMQ job while its id still waits in the queue. A worker then takes the id, creates a stub
// of the hash, and runs the job without data. An undo returns the data, but cannot run the job again. So the plan names such jobs.

const (
	// maxJobFields exceeds the number of the fields that BullMQ gives a job.
	maxJobFields = 64
	namedJobs    = 5
)

// jobFields are in each hash that a producer has written, and in no stub.
var jobFields = []string{"data", "opts", "timestamp"}

// isJob reports whether a value is the hash of a job with its data.
func isJob(v kv.Value) (bool, error) {
	if !v.Exists() || v.Type() != kv.TypeHash {
		return false, nil
	}
	item, err := v.Load()
	if err != nil {
		return false, err
	}
	seen, found := 0, 0
	for field := range item.Collection.Elements() {
		seen++
		if seen > maxJobFields {
			return false, nil
		}
		if slices.Contains(jobFields, string(field[0])) {
			found++
		}
	}
	return found == len(jobFields), nil
}

// observeStub records a client's write that creates a deleted job again, without its data.
func (e *entry) observeStub(c *history.Change) error {
	recreates := !c.Before.Exists() && c.After.Exists() && c.After.Type() == kv.TypeHash
	if e.stubbed || e.after.Exists() || !recreates {
		return nil
	}
	wasJob, err := isJob(e.before)
	if err != nil || !wasJob {
		return err
	}
	hasData, err := isJob(c.After)
	e.stubbed = !hasData
	return err
}

// noteStubs tells of the jobs that a client has written while they were deleted, unless an earlier undo has returned them.
func (p *plan) noteStubs() error {
	var keys []string
	for e := range p.each {
		if !e.stubbed {
			continue
		}
		st, err := e.standing()
		if err != nil {
			return err
		}
		if st.outstanding(st.merged()) != nil {
			keys = append(keys, e.key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	var names []string
	for _, key := range keys[:min(len(keys), namedJobs)] {
		names = append(names, fmt.Sprintf("%.100q", key))
	}
	p.note(Note, "a client has written the deleted hash of %s, such as %s: those jobs ran without their data, and no undo runs them again, "+
		"so retry them afterwards, also if they count as completed", cli.Count(len(keys), "BullMQ job"), strings.Join(names, ", "))
	return nil
}
