package undo

import (
	"context"
	"errors"
	"slices"

	"diskv/internal/resp"
)

// A unit that exceeds one transaction, or spans databases or shards, returns in stages: first the keys that only gain, then those that are replaced, and
// last the deletions. A stage begins when the one before it is complete. So an interrupt or a conflict in between leaves a
// second copy of a moved value, but never none.

// The limits of a unit in one transaction.
const unitKeys, unitBytes = 4096, 512 << 10

// The stages.
const (
	gaining = iota
	replacing
	deleting
	stages
)

func (e *entry) stage() int {
	switch {
	case e.merges || !e.now.Exists():
		return gaining
	case e.deletes():
		return deleting
	}
	return replacing
}

// isSolo reports whether the key needs transactions of its own.
func (w *writer) isSolo(e *entry) bool { return e.merges || e.isLarge(w.drafts.limits) }

// needsStages reports whether a run fits into no batch.
func (w *writer) needsStages(run []*entry) bool {
	if len(run) == 1 {
		return w.isSolo(run[0])
	}
	size := 0
	for _, e := range run {
		if w.isSolo(e) || e.db != run[0].db || w.view.sharded() && e.shard != run[0].shard {
			return true
		}
		size += 2*len(e.key) + 8*wordOverhead
		if !e.deletes() {
			size += e.before.Bytes()
		}
	}
	return run[0].unit.split || len(run) > unitKeys || size > unitBytes
}

// writeStaged writes a run stage by stage, until one is incomplete.
func (w *writer) writeStaged(ctx context.Context, run []*entry) error {
	ready, err := w.prepare(ctx, run)
	if ready && len(run) > 1 && w.guarded {
		ready, err = w.unchanged(ctx, run)
	}
	if !ready {
		return err
	}
	for stage := range stages {
		var present, later []*entry
		for _, e := range run {
			if e.stage() == stage {
				present = append(present, e)
			} else if e.stage() > stage && len(run) <= batchKeys {
				later = append(later, e)
			}
		}
		if err := w.writeStage(ctx, present, later); err != nil {
			return err
		}
		for _, e := range present {
			if e.refused {
				e.block()
			}
		}
		if slices.ContainsFunc(present, func(e *entry) bool { return !e.settled || e.refused }) {
			return nil
		}
	}
	return nil
}

// prepare builds the drafts of a unit, so that its stages follow each other closely. It returns false after a refusal.
func (w *writer) prepare(ctx context.Context, run []*entry) (ready bool, _ error) {
	for _, e := range run {
		if len(run) == 1 || !e.isLarge(w.drafts.limits) || w.drafts.begun[e].complete {
			continue
		}
		err := w.drafts.build(ctx, e)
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

// unchanged tries all guards of a unit before its first stage, because no transaction can watch all its keys.
func (w *writer) unchanged(ctx context.Context, run []*entry) (bool, error) {
	q := batcher{sharded: w.view.sharded(), keys: batchKeys, command: func(e *entry) ([][]byte, error) { return resp.Words("TYPE ?", e.key), nil }}
	err := q.send(ctx, q.batches(run, func(e *entry) bool { return !e.merges }), func(b *batch) error {
		guard, ok := w.guard(b)
		if !ok {
			return errStale
		}
		_, executed, err := w.target.ofKeys(ctx, guard, b.commands[:1])
		if err == nil && !executed {
			return errStale
		}
		return err
	})
	if errors.Is(err, errStale) {
		return false, nil
	}
	return err == nil, err
}

// writeStage writes the keys of one stage. Their guards also watch the keys of the later stages.
func (w *writer) writeStage(ctx context.Context, entries, later []*entry) error {
	for _, e := range entries {
		if w.isSolo(e) {
			if err := w.writeSolo(ctx, &batch{entries: []*entry{e}, watched: later}); err != nil {
				return err
			}
		}
	}
	q := batcher{sharded: w.view.sharded(), keys: w.keys, command: (*entry).command}
	return w.sendBatches(ctx, q, q.batches(entries, func(e *entry) bool { return !w.isSolo(e) }), later)
}
