package undo

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// BullMQ names its jobs by a counter. If that begins anew, new jobs take the names of old ones, and an undo in place mixes
// them up. So the counter returns first, and the undo stops if a producer was faster. The way out is a copy under another
// prefix, but the jobs of a flow name each other by their whole keys, which a copy keeps.

// ErrMixesJobs is the refusal for a counter of job ids that has begun anew. A repeated undo does not help.
var ErrMixesJobs = errors.New("the undo would mix old and new jobs")

// jobQueues has what a plan knows of the queues of BullMQ.
type jobQueues struct {
	counters   []*entry             // deleted ones, as far as they are not reported
	flows      []*entry             // the sets of the parents that wait for their children
	byName     map[queueName]*entry // the counters of all queues
	connected  [][]*entry           // the deleted counters of queues that flows connect; see flows.go
	severalDBs bool                 // the plan has keys in several databases
}

// findQueues marks the keys of the plan that belong to a queue.
func (p *plan) findQueues() (q jobQueues, _ error) {
	q.byName = map[queueName]*entry{}
	databases := 0
	for _, entries := range &p.keys {
		databases += min(len(entries), 1)
		names := map[string]bool{}
		for key, e := range entries {
			name, counts := strings.CutSuffix(key, ":id")
			if !counts || !e.before.Exists() || entries[name+":meta"] == nil {
				continue
			}
			names[name] = true
			q.byName[e.queue()] = e
			e.isCounter = true
			e.countsIDs = !e.after.Exists()
			if e.countsIDs {
				q.counters = append(q.counters, e)
			}
		}
		for key, e := range entries {
			e.inQueue = len(names) > 0 && beginsWithOneOf(key, names)
			if e.inQueue && e.before.Exists() && strings.HasSuffix(key, ":waiting-children") {
				q.flows = append(q.flows, e)
			}
		}
	}
	q.severalDBs = databases > 1
	byKey := func(a, b *entry) int { return strings.Compare(a.key, b.key) }
	slices.SortFunc(q.counters, byKey)
	slices.SortFunc(q.flows, byKey)
	err := q.connectQueues(p)
	return q, err
}

// jobRecords end the names of the collections from which no worker takes a job. A worker that finishes one needs them,
// to release its parent or to plan its repetition.
var jobRecords = []string{"dependencies", "waiting-children", "unsuccessful", "repeat", "completed", "failed", "logs", "events"}

// describesJobs reports whether the key is such a collection of a queue.
func (e *entry) describesJobs() bool {
	return e.inQueue && slices.Contains(jobRecords, e.key[strings.LastIndexByte(e.key, ':')+1:])
}

// beginsWithOneOf reports whether a key begins with one of some names and a colon.
func beginsWithOneOf(key string, names map[string]bool) bool {
	for i := range len(key) {
		if key[i] == ':' && names[key[:i]] {
			return true
		}
	}
	return false
}

// queueName identifies a queue.
type queueName struct {
	db   uint8
	name string
}

// queue returns the queue of a counter.
func (e *entry) queue() queueName { return queueName{e.db, strings.TrimSuffix(e.key, ":id")} }

// dropCounter takes a counter that stays for another reason out of those that checkCounters reports.
func (q *jobQueues) dropCounter(e *entry) {
	q.counters = slices.DeleteFunc(q.counters, func(counter *entry) bool { return counter == e })
}

// stayingCounters has the counters of job ids that do not return.
type stayingCounters map[queueName]*entry

// staying returns the counters that are conflicts, and that checkCounters has not reported yet.
func (q *jobQueues) staying() stayingCounters {
	counters := stayingCounters{}
	for _, e := range q.counters {
		if e.stays && !e.skipped {
			counters[e.queue()] = e
		}
	}
	return counters
}

// queueOf returns what a map has for the queue to which a key belongs, or nil.
func queueOf[T any](queues map[queueName]*T, e *entry) *T {
	for i := range len(e.key) {
		if e.key[i] != ':' {
			continue
		}
		if found := queues[queueName{e.db, e.key[:i]}]; found != nil {
			return found
		}
	}
	return nil
}

// flags returns the flags that copy the queue of a counter, and no other key.
func (q *jobQueues) flags(counter *entry) string {
	flags := "--prefix " + history.ShellWord(strings.TrimSuffix(counter.key, "id"))
	if q.severalDBs {
		flags += fmt.Sprint(" --db ", counter.db)
	}
	return flags + " --into old:"
}

// advice returns the next step for the queue of a counter that stays.
func (q *jobQueues) advice(counter *entry) string {
	return q.flags(counter) + " restores this queue under another name"
}

// holdJobs reports a key whose queue's counter does not return, and returns whether it is one. That counter has yet to reach
// the ids of old jobs, and a new job with such an id would run twice.
func (u *Undo) holdJobs(e *entry, counters stayingCounters) (stays bool) {
	counter := queueOf(counters, e)
	if counter == nil || e.transient {
		return false
	}
	u.awaitsMerge = true
	u.leave(e, fmt.Sprintf("held back by %v, because old and new jobs would share ids; %s", counter, u.queues.advice(counter)))
	return true
}

// checkCounters reports the counters that have become conflicts since its last call, and returns an error for them if refuse is set.
// With limited, it also does so for a counter that has begun anew after the preview.
func (q *jobQueues) checkCounters(t *tally, refuse, limited bool) error {
	var moved []*entry
	for _, e := range q.counters {
		if e.stays {
			refuse = refuse || limited && e.late != nil && !e.previewed
			moved = append(moved, e)
			t.find(e.finding(Note, "this counter of job ids has begun anew, as in BullMQ, so new jobs take the names of old ones, and no undo in place "+
				"can finish them all: restore only this queue with "+q.flags(e)+" in place of any other --key or --prefix, and put old: before the prefix of a worker"))
		}
	}
	if len(moved) == 0 {
		return nil
	}
	q.counters = slices.DeleteFunc(q.counters, func(e *entry) bool { return e.stays })
	q.noteFlows(t)
	if !refuse {
		return nil
	}
	return fmt.Errorf("%w of %s, such as %.100q: copy each one as with %s, select other keys with --prefix, or accept that with --merge --force",
		ErrMixesJobs, cli.Count(len(moved), "queue"), moved[0].queue().name, q.flags(moved[0]))
}
