package undo

import (
	"context"
	"errors"
	"slices"

	"diskv/client"
	"diskv/kv"
)

// A client that sees a merged element may change another key of the same write at once, which could then not return. So the
// merges and the large values of a write share one transaction with its other keys. Their drafts are built before it.

// hasDraft reports whether the key gets its value or its elements from a draft.
func (w *writer) hasDraft(e *entry) bool {
	return e.merges && needsDraft(e.lostType) || e.isLarge(w.drafts.limits)
}

// watchedRounds is the number of rounds in which a busy key may fail the merge of its unit.
const watchedRounds = 8

// watchesMerge reports whether the guard of a batch also watches a key that merges. If a client wrote a lost element first,
// the other keys of the unit would return without it. A key that never rests merges in the end, and that case is unplanned.
func (w *writer) watchesMerge(b *batch, e *entry) bool {
	if e.replaces > 0 && !e.compares {
		return true
	}
	if e.merges && e.restsSinceSelection() { // another undo could restore it without a receipt
		return true
	}
	if e.merges && e.regainsDeadline() && w.rounds <= watchedRounds { // it would override a PERSIST
		return true
	}
	replaceable := e.merges && (e.lostType == kv.TypeHash || e.lostType == kv.TypeZSet)
	return replaceable && e.unit != nil && len(b.entries) > 1 && b.watched == nil && !w.partial && w.rounds <= watchedRounds
}

// share returns the commands of a key in a joint transaction.
func (w *writer) share(e *entry) (commands [][][]byte, _ error) {
	switch {
	case e.merges && needsDraft(e.lostType):
		return firstStep(e, mergeCommand(e, int64(e.lost.length()))), nil
	case e.merges:
		return firstStep(e, additionsAtOnce(e)...), nil
	case w.hasDraft(e):
		return publication(e), nil
	}
	command, err := e.command()
	return [][][]byte{command}, err
}

func additionsAtOnce(e *entry) (all [][][]byte) {
	for commands := range additions(e) {
		all = append(all, commands...)
	}
	return all
}

// writeJoint writes keys in one transaction, although some of them are large or merge.
func (w *writer) writeJoint(ctx context.Context, b *batch) error {
	part := b.entries
	guard, ok := w.guard(b)
	if !ok {
		w.record(b)
		return nil
	}
	ready, err := w.prepare(ctx, part)
	if !ready || slices.ContainsFunc(part, (*entry).nearsDeadline) {
		return err
	}
	defer w.record(b)
	lengths := make([]int, len(part))
	for i, e := range part {
		commands, err := w.share(e)
		if err != nil {
			return err
		}
		b.add(e, commands...)
		lengths[i] = len(commands)
	}
	replies, executed, err := w.target.writeBatch(ctx, guard, b)
	if isRefusal(err) && part[0].unit != nil {
		part[0].unit.refusal = err
	}
	if isRefusal(err) || errors.Is(err, client.ErrReplyNotKept) { // smaller transactions follow, or the log tells
		return nil
	}
	if err != nil || !executed {
		return err
	}
	for i, e := range part {
		err = errors.Join(err, w.finish(ctx, e, replies[:lengths[i]]))
		replies = replies[lengths[i]:]
	}
	return err
}

// finish settles a key by its replies in a joint transaction. A stream may need further steps, which no client can fail.
func (w *writer) finish(ctx context.Context, e *entry, replies []client.Value) error {
	var done bool
	var err error
	if e.merges {
		defer w.merger(e).releaseClaim(ctx)
	}
	switch {
	case e.merges && !needsDraft(e.lostType) && firstError(replies) == nil:
		e.taken = 0
		e.countTaken(additionsAtOnce(e), replies)
		done = true
	case e.merges:
		done, err = w.drafts.finishMerge(ctx, w.merger(e), replies)
	case w.hasDraft(e):
		done, err = w.drafts.published(e, replies)
	default:
		w.settleByReply(e, replies[0])
	}
	return w.conclude(e, done, err)
}
