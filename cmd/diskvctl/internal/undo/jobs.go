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
	p.note(Note, "a client has written the deleted hash of %s, such as %s: those jobs ran without their data, and no undo runs them again, "+
		"so retry them afterwards, also if they count as completed", cli.Count(len(keys), "BullMQ job"), nameJobs(keys))
	return nil
}

// nameJobs quotes the first few of some keys or ids.
func nameJobs(jobs []string) string {
	var names []string
	for _, job := range slices.Sorted(slices.Values(jobs))[:min(len(jobs), namedJobs)] {
		names = append(names, fmt.Sprintf("%.100q", job))
	}
	return strings.Join(names, ", ")
}

// noteQueueStates tells of the pending keys of BullMQ that make jobs run twice, or not at all.
func (u *Undo) noteQueueStates() error {
	if len(u.queues.byName) == 0 {
		return nil
	}
	for _, e := range u.pending {
		switch {
		case u.queues.isPart(e, ":active", kv.TypeList) && !e.after.Exists():
			u.tally.find(e.finding(Note, "these jobs were active when the queue was deleted, so BullMQ takes them for stalled and runs them again, "+
				"also those that a worker has finished since"))
		case u.queues.isPart(e, ":repeat", kv.TypeZSet) && e.copies:
			if err := u.noteSchedulers(e); err != nil {
				return err
			}
		case u.queues.isPart(e, ":meta", kv.TypeHash):
			if err := u.notePaused(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// isPart reports whether a key gets the former value of a certain collection of a queue, in place or as a copy.
func (q *jobQueues) isPart(e *entry, suffix string, t kv.Type) bool {
	name, found := strings.CutSuffix(e.key[e.prefix:], suffix)
	return found && q.byName[queueName{e.db, name}] != nil && !e.deletes() && e.before.Exists() && e.before.Type() == t
}

// noteSchedulers tells of the job schedulers in the copy of a queue. An application adds its schedulers at each start,
// so those that the live queue lacks now are at risk too.
func (u *Undo) noteSchedulers(e *entry) error {
	item, err := e.before.Load()
	if err != nil {
		return e.unreadable(err)
	}
	var names []string
	count := 0
	for words := range item.Collection.Elements() {
		count++
		if count <= namedJobs {
			names = append(names, fmt.Sprintf("%.100q", words[len(words)-1]))
		}
	}
	u.tally.find(e.finding(Note, fmt.Sprintf("the copy has %s, such as %s, and each tick runs twice, for ever, if the live queue has the same one or gets it later: "+
		"before you start a worker on the copy, call removeJobScheduler there for each, and add those that the live queue lacks with upsertJobScheduler",
		cli.Count(count, "job scheduler"), strings.Join(names, ", "))))
	return nil
}

// notePaused tells of a queue that returns paused. queue.obliterate() pauses it in a write of its own, which is no deletion.
func (u *Undo) notePaused(meta *entry) error {
	paused, err := meta.formerField("paused")
	if paused != "" {
		u.tally.find(meta.finding(Note, "this queue returns paused, as after queue.obliterate(), so no job runs until you call queue.resume()"))
	}
	return err
}

// formerField returns a field of the former value of a small hash, or "".
func (e *entry) formerField(name string) (string, error) {
	if e.before.Type() != kv.TypeHash {
		return "", nil
	}
	item, err := e.before.Load()
	if err != nil {
		return "", e.unreadable(err)
	}
	for field := range item.Collection.Elements() {
		if string(field[0]) == name {
			return string(field[1]), nil
		}
	}
	return "", nil
}
