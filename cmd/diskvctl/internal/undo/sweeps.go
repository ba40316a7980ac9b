package undo

import (
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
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

func (e *entry) mayHaveJobData() bool {
	return e.before.Exists() && !isQueueType(e.before.Type())
}

func sweepRisk(blocker *entry) remark {
	return say("one script or transaction has removed its elements and %v, which does not return whole, so a job may run without its data, or twice", blocker)
}

func explainSweep(blocker *entry) remark {
	return say("held back: %s; --partial returns the elements anyway", sweepRisk(blocker).text)
}

// requireJobData lets a queue return only with the keys of its sweep that can have the data of a job. A merge needs all its other keys.
func (g *graph) requireJobData(sweeps []sweep) {
	isQueue := func(e *entry) bool { return e.isPending() && e.isConsumed() }
	for _, s := range sweeps {
		if !slices.ContainsFunc(s, isQueue) {
			continue
		}
		data, others := g.condition(needs.Sweep, needs.Partial, explainSweep), g.condition(needs.Sweep, needs.Partial, explainSweep)
		var inPart []*entry
		for _, e := range s {
			switch {
			case e.outcome == isDone && !e.mergesInPart(), e.absent:
			case e.mayHaveJobData():
				data.needsWhole(e)
			case e.mergesInPart() && e.outcome != conflicts:
				inPart = append(inPart, e)
			default:
				others.needsKey(e)
			}
		}
		for _, e := range s {
			if !isQueue(e) {
				continue
			}
			data.guard(e)
			if !e.merges {
				continue
			}
			others.guard(e)
			if i := slices.IndexFunc(inPart, func(other *entry) bool { return other != e }); i >= 0 { // no queue holds itself back
				whole := g.condition(needs.Sweep, needs.Partial, explainSweep)
				whole.needsWhole(inPart[i])
				whole.guard(e)
			}
		}
	}
}
