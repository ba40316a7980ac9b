package undo

import (
	"context"
	"errors"
	"slices"

	"diskv/client"
	"diskv/internal/release"
)

// A client that sees a merged element may change another key of the same write at once, which could then not return. So the
// merges and the large values of a write share one transaction with its other keys. Their drafts are built before it.

// The limits of a write in one transaction.
const unitKeys, unitBytes = 4096, 512 << 10

// hasDraft reports whether the key gets its value or its elements from a draft.
func (w *writer) hasDraft(e *entry) bool {
	return e.merges && needsDraft(e.lostType) || e.isLarge(w.drafts.limits)
}

// fitsTransaction reports whether some keys can return in one transaction.
func (w *writer) fitsTransaction(part []*entry) bool {
	const draftBytes, elementWords = 1024, 8 // bound the commands beside the keys and the elements
	if spansDatabases(part) && slices.ContainsFunc(part, func(e *entry) bool { return e.merges }) {
		return false // a mark names a merged key without its database
	}
	first, size := part[0], 0
	for _, e := range part {
		if w.view.sharded() && e.shard != first.shard {
			return false
		}
		size += 2*len(e.key) + 8*wordOverhead
		switch {
		case w.hasDraft(e):
			size += draftBytes
		case e.merges && len(e.lost.elements) > mergedElements:
			return false
		case e.merges:
			size += draftBytes + int(e.lost.bytes) + len(e.lost.elements)*(len(e.key)+elementWords*wordOverhead)
		case !e.deletes():
			size += e.before.Bytes()
		}
	}
	return len(part) <= unitKeys && size <= unitBytes && !w.mayFailInPart(part)
}

// mayFailInPart reports whether one command of a transaction for some keys may fail, while the others execute. A client
// can change the type of a key that merges, a cache can evict a draft, and a login may lack the right to SELECT.
func (w *writer) mayFailInPart(part []*entry) bool {
	owner := w.view.owners[part[0].shard]
	if owner == nil || !release.Lacks(owner.facts.Level, release.WholeRestores) {
		return false
	}
	return spansDatabases(part) || slices.ContainsFunc(part, func(e *entry) bool { return e.merges || owner.facts.Memory.Evicts && w.hasDraft(e) })
}

// share returns the commands of a key in a joint transaction.
func (w *writer) share(e *entry) (commands [][][]byte, _ error) {
	switch {
	case e.merges && needsDraft(e.lostType):
		return firstStep(e, mergeCommand(e, int64(len(e.lost.elements)))), nil
	case e.merges:
		return firstStep(e, additionsAtOnce(e)...), nil
	case w.hasDraft(e):
		return publication(e), nil
	}
	command, err := e.command()
	return [][][]byte{command}, err
}

func additionsAtOnce(e *entry) [][][]byte { return slices.Concat(slices.Collect(additions(e))...) }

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
		part[0].unit.split = true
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
