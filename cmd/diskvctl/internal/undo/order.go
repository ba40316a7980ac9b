package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/kv"
)

// A worker takes a job as soon as its queue has it, and then reads the job's data from other keys. If those are still
// missing, it completes the job without them. So the keys of a write return in one transaction where they fit, and otherwise
// the keys that clients consume return after all others.

// The phases of a round. Each begins when all keys of the earlier ones are settled.
const (
	freeingPhase = iota // so that a full group has memory for the others
	counterPhase        // the counters of job ids, with their units
	plainPhase
	mixedPhase // writes with both plain and consumed keys
	consumedFreeingPhase
	consumedPhase
	phases
)

// isConsumed reports whether the key gets elements that clients may take at once.
func (e *entry) isConsumed() bool {
	switch {
	case e.merges:
		return e.lostType != kv.TypeHash
	case e.deletes(), e.early && !e.shrank:
		return false
	}
	return isQueueType(e.before.Type())
}

// isQueueType reports whether workers can take the elements of a type.
func isQueueType(t kv.Type) bool { return mergeable(t) && t != kv.TypeHash }

// returnsLast reports whether a worker may take a job from the key, and then need other keys.
func (e *entry) returnsLast() bool {
	return e.isConsumed() && (e.queue == nil || !jobs.IsRecord(e.key))
}

func isPlain(e *entry) bool { return !e.returnsLast() }

func phaseOf(part []*entry) int {
	consumed := slices.ContainsFunc(part, (*entry).returnsLast)
	switch {
	case slices.ContainsFunc(part, (*entry).countsIDs):
		return counterPhase
	case !consumed && part[0].early && !slices.ContainsFunc(part, func(e *entry) bool { return e.queue != nil }):
		return freeingPhase
	case !consumed:
		return plainPhase
	case slices.ContainsFunc(part, isPlain):
		return mixedPhase
	case part[0].early:
		return consumedFreeingPhase
	}
	return consumedPhase
}

// schedule divides the entries into the parts that return together, by their phase.
func (w *writer) schedule(entries []*entry) (parts [phases][][]*entry) {
	add := func(part []*entry) {
		phase := phaseOf(part)
		parts[phase] = append(parts[phase], part)
	}
	shared := w.sharedWrites(entries)
	for run := range runs(entries) {
		keys := shared[run[0].first.Write]
		if run[0].unit != nil || run[0].countsIDs() || keys == nil {
			add(run)
		} else if keys[0] == run[0] {
			add(keys)
		}
	}
	mixed := parts[mixedPhase]
	if len(mixed) < 2 {
		return parts
	}
	parts[mixedPhase] = nil // the queue of one write may name the data of another, so only units stay whole
	for _, part := range mixed {
		if part[0].unit != nil {
			add(part)
			continue
		}
		add(slices.DeleteFunc(slices.Clone(part), (*entry).returnsLast))
		add(slices.DeleteFunc(part, isPlain))
	}
	return parts
}

// sharedWrites returns the independent keys of each write that has several, if they fit into a transaction of this round.
func (w *writer) sharedWrites(entries []*entry) map[*Write][]*entry {
	shared := map[*Write][]*entry{}
	for _, e := range entries {
		if keys := shared[e.first.Write]; e.unit == nil && !e.countsIDs() && len(keys) <= w.keys {
			shared[e.first.Write] = append(keys, e)
		}
	}
	for write, keys := range shared {
		if len(keys) == 1 || len(keys) > w.keys || !w.fitsTransaction(keys) {
			delete(shared, write)
		}
	}
	return shared
}
