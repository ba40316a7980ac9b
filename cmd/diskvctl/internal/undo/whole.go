package undo

import (
	"errors"
	"fmt"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/kv"
)

// Between two transactions, a client can change a key that is still to return. If that key has received a thousand
// transfers, their senders are refunded and it keeps the money. So a unit returns in one transaction, as large as the group
// takes. The plan refuses a larger one, unless the operator accepts a part.

const (
	// sharedBytes limits the independent keys of a write in one transaction. A group takes that much beside a value.
	sharedBytes = 512 << 10
	// unitKeys and unitBytes keep a unit within the commands and arguments that every group takes.
	unitKeys, unitBytes = 1 << 16, 16 << 20
)

// receiptBytes bounds the size of the commands of a receipt.
const receiptBytes = 320

var errTooLarge = errors.New("they exceed one transaction")

// obstacle returns the reason why some keys cannot return in one transaction, or nil.
func (w *writer) obstacle(part []*entry) error {
	if len(part) == 1 {
		return nil
	}
	first, limit, size := part[0], sharedBytes, 0
	if first.unit != nil {
		limit = min(sharedBytes+w.drafts.limits.MaxValue, unitBytes)
	}
	for _, e := range part {
		size += w.bytesInTransaction(e)
	}
	switch {
	case first.unit != nil && first.unit.refusal != nil:
		return fmt.Errorf("the group refuses them in one transaction (%w)", first.unit.refusal)
	case len(part) > unitKeys || size > limit:
		return errTooLarge
	case w.view.sharded() && slices.ContainsFunc(part, func(e *entry) bool { return e.shard != first.shard }):
		return errors.New("they are in several shards")
	case spansDatabases(part) && slices.ContainsFunc(part, func(e *entry) bool { return e.merges }):
		return errors.New("a merge cannot span databases") // a mark names a merged key without its database
	}
	return nil
}

// fitsTransaction reports whether some keys can return in one transaction.
func (w *writer) fitsTransaction(part []*entry) bool { return w.obstacle(part) == nil }

// bytesInTransaction bounds the size of the commands and the watch of a key.
func (w *writer) bytesInTransaction(e *entry) int {
	const draftBytes, keyWords, elementWords = 1024, 8, 8
	size := 2*len(e.key) + keyWords*wordOverhead
	if e.needsReceipt() {
		size += receiptBytes
	}
	switch {
	case w.hasDraft(e):
		return size + draftBytes
	case e.merges:
		return size + draftBytes + int(e.lost.bytes) + len(e.lost.elements)*(len(e.key)+elementWords*wordOverhead)
	case e.deletes():
		return size
	case e.unit != nil && e.before.Type() != kv.TypeString: // a unit may use up the limit of the group
		return size + payloadGrowth*e.before.Bytes()
	}
	return size + e.before.Bytes()
}

// checkUnit refuses the keys of a unit that could return in part, unless the operator has accepted that.
func (w *writer) checkUnit(run []*entry) error {
	if w.partial || run[0].unit == nil {
		return nil
	}
	reason := w.obstacle(run)
	if reason == nil {
		return nil
	}
	next := "stop"
	if errors.Is(reason, errTooLarge) && slices.ContainsFunc(run, func(e *entry) bool { return e.first.Write != run[0].first.Write }) {
		next = "undo shorter ranges with --since and --until, the newest first; or stop"
	}
	return fmt.Errorf("%s, such as %v, must return together, but %w: %s the clients that write these keys, and add --partial",
		cli.Count(len(run), "key"), run[0], reason, next)
}

// checkUnits is checkUnit for a whole plan, in a view that it takes.
func (w *writer) checkUnits(v *view, pending []*entry) error {
	w.view = v
	for run := range runs(pending) {
		if err := w.checkUnit(run); err != nil {
			return err
		}
	}
	return nil
}
