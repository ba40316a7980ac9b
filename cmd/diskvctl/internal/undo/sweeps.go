package undo

import (
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A script that drains a queue removes the ids of its jobs from one key, and their data from others. If a job's key stays
// and its id returns, the job runs without data, or twice. Such a write only removes, so it forms no unit: its plain keys
// stay independent. But its queues wait for the other keys.

// sweep has the keys of one script or transaction that only removes.
type sweep []*entry

// isSweep reports whether a write that only removes is a script, or a transaction of several commands without a flush.
func isSweep(w *history.Write) bool {
	if _, commands, ok := kv.ReadTransaction(w.Args()); ok {
		flushes := slices.ContainsFunc(commands, func(args [][]byte) bool { return hasName(args, "FLUSH") })
		return !flushes && (len(commands) > 1 || slices.ContainsFunc(commands, isScript))
	}
	return isScript(w.Args())
}

func isScript(args [][]byte) bool { return hasName(args, "EVAL") || hasName(args, "FCALL") }

func hasName(args [][]byte, prefix string) bool {
	return len(args) > 0 && strings.HasPrefix(strings.ToUpper(string(args[0])), prefix)
}

// blocker returns a key that does not return whole, or nil. It prefers one that can have the data of a job.
func (s sweep) blocker() (blocker *entry) {
	for _, e := range s {
		if (!e.stays || e.skipped) && !e.mergesInPart() {
			continue
		}
		if e.mayHaveJobData() {
			return e
		}
		blocker = e
	}
	return blocker
}

func (e *entry) mayHaveJobData() bool {
	return e.before.Exists() && !isQueueType(e.before.Type())
}

// holdQueues reports the pending keys of queues that must wait for another key of their sweep, or for their counter of ids,
// or that another undo has returned. It returns the other keys.
func (u *Undo) holdQueues(pending []*entry) ([]*entry, error) {
	blockers := u.plan.blockersOfQueues()
	var counters stayingCounters
	if !u.Merge && u.Into == "" { // a merge refuses as a whole, unless it is forced
		counters = u.queues.staying()
	}
	returned := u.returnedQueues()
	for _, r := range returned { // nothing of that queue returns, so no jobs mix
		u.queues.dropCounter(r.of)
	}
	flows := u.blockersOfFlows(returned)
	if len(blockers)+len(counters)+len(returned)+len(flows) == 0 {
		return pending, nil
	}
	var rest []*entry
	for run := range runs(pending) {
		var kept []*entry
		for _, e := range run {
			if u.holdReturned(e, returned) {
				continue
			}
			if u.holdJobs(e, counters) {
				continue
			}
			if u.holdFlows(e, flows) {
				continue
			}
			if !u.holdQueue(e, blockers[e]) {
				kept = append(kept, e)
			}
		}
		if len(kept) < len(run) {
			var err error
			kept, err = u.holdBack(slices.DeleteFunc(kept, func(e *entry) bool { return e.transient }))
			if err != nil {
				return nil, err
			}
		}
		rest = append(rest, kept...)
	}
	return rest, nil
}

// blockersOfQueues returns, for each key that gets elements to consume, another key of its sweep that does not return whole.
func (p *plan) blockersOfQueues() map[*entry]*entry {
	blockers := map[*entry]*entry{}
	for _, s := range p.sweeps {
		blocker := s.blocker()
		if blocker == nil {
			continue
		}
		for _, e := range s {
			if e != blocker && e.isConsumed() && (e.merges || blocker.mayHaveJobData()) {
				blockers[e] = blocker
			}
		}
	}
	return blockers
}

// holdQueue reports a queue that has a blocker, and returns whether it stays.
func (u *Undo) holdQueue(e, blocker *entry) (stays bool) {
	if blocker == nil {
		return false
	}
	risk := fmt.Sprintf("one script or transaction has removed its elements and %v, which does not return whole, so a job may run without its data, or twice", blocker)
	if !u.Partial {
		u.awaitsMerge = true
		u.leave(e, "held back: "+risk+"; --partial returns the elements anyway")
		return true
	}
	if !e.warnedOfSweep {
		e.warnedOfSweep = true
		u.tally.find(e.finding(Note, risk))
	}
	return false
}
