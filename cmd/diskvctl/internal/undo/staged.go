package undo

import (
	"context"
	"errors"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// With Partial, a unit that exceeds one transaction returns in stages. A stage begins when the one before it
// is complete. Plain keys precede those that clients consume. Restores precede merges, which no client can fail. The keys
// that hold a moved value and the deletions come last, so an interrupt or a conflict in between leaves a second copy, but never none.

// The stages.
const (
	restoringCounter = iota // of job ids
	restoringPlain
	mergingPlain
	restoringConsumed
	mergingConsumed
	releasing // of a moved value
	deleting
	stages
)

// stageOf returns the stage of a key. moved has what the keys of its unit have lost.
func stageOf(e *entry, moved stranded) (int, error) {
	if e.deletes() {
		return deleting, nil
	}
	holds, err := moved.heldBy(e)
	switch {
	case e.countsIDs():
		return restoringCounter, err
	case holds, e.derived && !e.merges:
		return releasing, err
	case e.merges && e.returnsLast():
		return mergingConsumed, err
	case e.merges:
		return mergingPlain, err
	case e.returnsLast():
		return restoringConsumed, err
	}
	return restoringPlain, err
}

// byStage divides the keys of a unit.
func byStage(run []*entry) (staged [stages][]*entry, _ error) {
	moved := stranded{}
	for _, e := range run {
		if err := moved.add(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.before, After: e.after}); err != nil {
			return staged, err
		}
	}
	for _, e := range run {
		stage, err := stageOf(e, moved)
		if err != nil {
			return staged, err
		}
		staged[stage] = append(staged[stage], e)
	}
	return staged, nil
}

// holdsMergedElements reports whether the undo of a key removes elements that the merge of another one may fail to return.
func holdsMergedElements(run []*entry) (bool, error) {
	if len(run) == 1 || !slices.ContainsFunc(run, func(e *entry) bool { return !e.merges && e.now.Exists() }) {
		return false, nil
	}
	moved := stranded{}
	for _, e := range run {
		if !e.mergesByName() || e.lostType == kv.TypeSet { // a client's member is the same as the lost one
			continue
		}
		if err := moved.add(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.before, After: e.after}); err != nil {
			return false, err
		}
	}
	for _, e := range run {
		if holds, err := moved.heldBy(e); holds || err != nil {
			return holds, err
		}
	}
	return false, nil
}

// isSolo reports whether the key needs transactions of its own.
func (w *writer) isSolo(e *entry) bool { return e.merges || e.isLarge(w.drafts.limits) }

// writeStaged writes a run stage by stage, until one is incomplete. mergedAway is the result of holdsMergedElements.
func (w *writer) writeStaged(ctx context.Context, run []*entry, mergedAway bool) error {
	staged, err := byStage(run)
	if err != nil {
		return err
	}
	ready, err := w.prepare(ctx, run)
	if !ready {
		return err
	}
	if mergedAway && w.fitsTransaction(run) {
		_, err := w.writeStage(ctx, [][]*entry{slices.Concat(staged[:releasing]...)}, slices.Concat(staged[releasing:]...))
		return err
	}
	for stage, present := range staged {
		if stage >= releasing && mergedAway {
			return nil // the next round knows whether the merge has returned everything
		}
		parts, err := w.partsOf(stage, present)
		if err != nil {
			return err
		}
		complete, err := w.writeStage(ctx, parts, nil)
		if !complete {
			return err
		}
	}
	return nil
}

// writeStage writes some parts of a unit, and returns whether the group has taken them all.
func (w *writer) writeStage(ctx context.Context, parts [][]*entry, watched []*entry) (complete bool, _ error) {
	if err := w.writeWhole(ctx, parts, watched); err != nil {
		return false, err
	}
	complete = true
	for _, e := range slices.Concat(parts...) {
		if e.refused {
			e.block()
		}
		complete = complete && e.settled && !e.refused
	}
	return complete, nil
}

// prepare builds the drafts of some keys, so that these return together or closely. It returns false after a refusal.
func (w *writer) prepare(ctx context.Context, run []*entry) (ready bool, _ error) {
	for _, e := range run {
		if !w.hasDraft(e) {
			continue
		}
		err := w.drafts.ensure(ctx, e)
		if refusal, ok := errors.AsType[refusedError](err); ok {
			w.settle(e, refusal)
			e.block()
			w.record(&batch{entries: []*entry{e}})
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
