package undo

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"diskv/client"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

// A merge only adds, so it does not watch its key, and a busy key cannot starve it. fence.go keeps other undos out.
// The exception is a merge that replaces fields; see fields.go.

// mergedElements is the most elements of a hash, set or sorted set in one transaction.
const mergedElements = 1024

// watchedName returns the name that the guard of a key watches.
func (e *entry) watchedName() string {
	if e.merges {
		return receiptOf(e)
	}
	return e.key
}

// mergesInSteps reports whether a merge may take several transactions.
func (e *entry) mergesInSteps() bool {
	if needsDraft(e.lostType) {
		return e.lostType == kv.TypeStream
	}
	return stepLength(e, e.lost.elements) < len(e.lost.elements)
}

// firstStep returns the step of a merge that also takes the claim, and returns the deadline.
func firstStep(e *entry, commands ...[][]byte) [][][]byte {
	commands = append(receipt(e), commands...)
	if e.mergesInSteps() {
		commands = append(commands, claimCommand(e))
	}
	if e.regainsDeadline() {
		commands = append(commands, resp.Words("PEXPIREAT ? ? NX", e.key, e.deadline))
	}
	return commands
}

// regainsDeadline reports whether a merge returns the deadline that has vanished with the key. One that a client has set stays.
func (e *entry) regainsDeadline() bool {
	if !e.now.Exists() {
		return e.deadline != 0
	}
	return e.deadline != 0 && e.now.Deadline() == 0 && !e.after.Exists() && !e.renewed()
}

// deadlineMargin is the least time that a key must have left when a merge returns its deadline. If that passed on the
// way to the group, or between two steps, the merge itself would delete the elements that clients have added.
const deadlineMargin = time.Minute

// nearsDeadline reports whether it is too late to merge a key as decided.
func (e *entry) nearsDeadline() bool {
	return e.merges && e.lacksTime(e.lost.deadline)
}

// lacksTime reports whether the deadline of the key, by the local clock, is too near for a merge.
func (e *entry) lacksTime(deadline time.Time) bool {
	return e.regainsDeadline() && time.Until(deadline) < deadlineMargin
}

// merger sends the transactions of one merge.
type merger struct {
	target  *target
	entry   *entry
	guard   client.Since // of the next transaction
	begun   bool
	claimed bool // the guard watches the claim
	more    bool // further steps of a hash, set or sorted set follow the next one
}

// merger returns the sender of a merge whose first step has executed.
func (w *writer) merger(e *entry) *merger {
	guard, _ := w.guard(&batch{entries: []*entry{e}})
	return &merger{target: w.target, entry: e, guard: guard, begun: true}
}

// send executes one step. It returns no replies if the guard fails, or if it is too late to begin.
func (m *merger) send(ctx context.Context, commands ...[][]byte) ([]client.Value, error) {
	step := firstStep
	if m.begun {
		step = laterStep
	} else if m.entry.nearsDeadline() {
		return nil, nil
	}
	if m.begun && !m.claimed {
		held, err := m.watchClaim(ctx)
		if !held {
			return nil, err
		}
		m.claimed = true
	}
	commands = step(m.entry, commands...)
	if m.more {
		commands[0] = unfinishedReceipt(m.entry)
	}
	replies, executed, err := m.target.transact(ctx, m.guard, commands)
	switch {
	case isRefusal(err):
		return nil, refusedError{err}
	case errors.Is(err, client.ErrReplyNotKept): // the log tells
		return nil, nil
	case err != nil || !executed:
		return nil, err
	}
	m.begun = true
	if err := firstError(replies); err != nil {
		return nil, refusedError{err}
	}
	return replies, nil
}

// merge adds the lost elements to the key of an entry. It returns false if the guard fails.
func (d *drafts) merge(ctx context.Context, e *entry, guard client.Since) (executed bool, _ error) {
	m := &merger{target: d.target, entry: e, guard: guard}
	defer m.releaseClaim(ctx)
	e.taken = 0
	if needsDraft(e.lostType) {
		return d.mergeDraft(ctx, m)
	}
	for commands, more := range additions(e) {
		m.more = more
		replies, err := m.send(ctx, commands...)
		if replies == nil || e.compares && replies[receiptCommands].Int == 0 {
			return false, err
		}
		e.countTaken(commands, replies)
	}
	return true, nil
}

// countTaken counts the elements of a step whose names a client has taken after the log was read. In a set that changes nothing.
func (e *entry) countTaken(commands [][][]byte, replies []client.Value) {
	const zaddWords = 3 // before the pairs
	if e.lostType == kv.TypeSet || e.replaces > 0 {
		return
	}
	for i, args := range commands {
		offered := 1
		if e.lostType == kv.TypeZSet {
			offered = (len(args) - zaddWords) / 2
		}
		e.taken += offered - int(replies[receiptCommands+i].Int)
	}
}

// mergeDraft builds the elements of a list or a stream under another name, and moves them.
func (d *drafts) mergeDraft(ctx context.Context, m *merger) (executed bool, _ error) {
	e := m.entry
	if err := d.ensure(ctx, e); err != nil {
		return false, err
	}
	replies, err := m.send(ctx, mergeCommand(e, int64(e.lost.length())))
	if replies == nil {
		return false, err
	}
	return d.finishMerge(ctx, m, replies)
}

// finishMerge moves what is left in the draft after a step with some replies.
func (d *drafts) finishMerge(ctx context.Context, m *merger, replies []client.Value) (executed bool, err error) {
	e := m.entry
	if err := firstError(replies); err != nil {
		return false, refusedError{err}
	}
	for replies[receiptCommands].Int > 0 {
		d.begun[e] = built{}
		replies, err = m.send(ctx, mergeCommand(e, replies[receiptCommands].Int))
		if replies == nil {
			return false, err
		}
	}
	delete(d.begun, e)
	return true, nil
}

func mergeCommand(e *entry, length int64) [][]byte {
	if e.lostType == kv.TypeList {
		return resp.Words("DISKV.MERGE ? ? ? LEN ?", e.key, draftOf(e), strings.ToUpper(e.lost.side), length)
	}
	return resp.Words("DISKV.MERGE ? ? LEN ?", e.key, draftOf(e), length)
}

// additions yields the commands of each transaction that adds elements to a hash, set or sorted set, and whether more follow.
func additions(e *entry) iter.Seq2[[][][]byte, bool] {
	return func(yield func([][][]byte, bool) bool) {
		for rest := e.lost.elements; len(rest) > 0; {
			n := stepLength(e, rest)
			if !yield(addCommands(e, rest[:n]), n < len(rest)) {
				return
			}
			rest = rest[n:]
		}
	}
}

// stepLength returns how many of some elements fit into one transaction.
func stepLength(e *entry, rest []element) (n int) {
	if e.replaces > 0 { // a second step could not watch the key
		return len(rest)
	}
	for cost := 0; n < min(len(rest), mergedElements); n++ {
		cost += costOf(rest[n]) + len(e.key)
		if n > 0 && cost > batchBytes {
			break
		}
	}
	return n
}

func addCommands(e *entry, elements []element) (commands [][][]byte) {
	if e.replaces > 0 {
		return replaceCommands(e, elements)
	}
	if e.lostType == kv.TypeSet {
		return [][][]byte{append(resp.Words("SADD ?", e.key), slices.Concat(elements...)...)}
	}
	if e.lostType == kv.TypeZSet {
		return [][][]byte{append(resp.Words("ZADD ? NX", e.key), slices.Concat(elements...)...)}
	}
	for _, field := range elements {
		if date := fieldDate(field); date != 0 {
			commands = append(commands, resp.Words("HSETEX ? FNX PXAT ? FIELDS 1 ? ?", e.key, date, field[0], field[1]))
		} else {
			commands = append(commands, resp.Words("HSETNX ? ? ?", e.key, field[0], field[1]))
		}
	}
	return commands
}
