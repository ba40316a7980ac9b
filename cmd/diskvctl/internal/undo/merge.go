package undo

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"diskv/client"
	"diskv/internal/resp"
	"diskv/kv"
)

// A merge only adds, so it does not watch its key, and a busy key cannot starve it. But two runs of one undo must not both
// merge. So each transaction of a merge writes and deletes a receipt, and the first one watches that name since the slot up to
// which the plan has seen the log.

// mergedElements is the most elements of a hash, set or sorted set in one transaction.
const mergedElements = 1024

func receiptOf(e *entry) string { return draftOf(e) + ":merged" }

// withReceipt returns the commands of one transaction of a merge. The given ones come last.
func withReceipt(e *entry, commands ...[][]byte) [][][]byte {
	return append([][][]byte{resp.Words("SET ? 1", receiptOf(e)), resp.Words("DEL ?", receiptOf(e))}, commands...)
}

// merger sends the transactions of one merge.
type merger struct {
	target *target
	entry  *entry
	guard  client.Since // of the next transaction
}

// send executes one step, and returns the reply of its last command.
func (m *merger) send(ctx context.Context, commands ...[][]byte) (reply client.Value, executed bool, _ error) {
	e := m.entry
	last := len(withReceipt(e)) + len(commands) - 1
	if m.guard.Keys != nil && !e.now.Exists() && e.deadline != 0 {
		commands = append(commands, resp.Words("PEXPIREAT ? ? NX", e.key, e.deadline))
	}
	replies, executed, err := m.target.transact(ctx, m.guard, withReceipt(e, commands...))
	switch {
	case isRefusal(err):
		return reply, false, refusedError{err}
	case errors.Is(err, client.ErrReplyNotKept): // the log tells
		return reply, false, nil
	case err != nil || !executed:
		return reply, false, err
	case firstError(replies) != nil:
		return reply, false, refusedError{firstError(replies)}
	}
	m.guard.Keys = nil
	return replies[last], true, nil
}

// merge adds the lost elements to the key of an entry. It returns false if the guard fails.
func (d *drafts) merge(ctx context.Context, e *entry, guard client.Since) (executed bool, _ error) {
	guard.Keys = []string{receiptOf(e)}
	m := &merger{target: d.target, entry: e, guard: guard}
	if needsDraft(e.lostType) {
		return d.mergeDraft(ctx, m)
	}
	for commands := range additions(e) {
		_, executed, err := m.send(ctx, commands...)
		if !executed {
			return false, err
		}
	}
	return true, nil
}

// mergeDraft builds the elements of a list or a stream under another name, and moves them.
func (d *drafts) mergeDraft(ctx context.Context, m *merger) (executed bool, _ error) {
	e := m.entry
	rest := int64(len(e.lost.elements))
	if e.lostType == kv.TypeList && len(e.lost.writes) > mostWrites {
		return false, refusedError{fmt.Errorf("more than %d writes have removed its elements: merge shorter ranges, the newest first", mostWrites)}
	}
	if b := d.begun[e]; !b.complete || !b.merges || b.length != rest {
		if err := d.build(ctx, e); err != nil {
			return false, err
		}
	}
	for {
		reply, executed, err := m.send(ctx, mergeCommand(e, rest))
		if !executed {
			return false, err
		}
		rest = reply.Int
		d.begun[e] = built{}
		if rest == 0 {
			delete(d.begun, e)
			return true, nil
		}
	}
}

func mergeCommand(e *entry, length int64) [][]byte {
	if e.lostType == kv.TypeList {
		return resp.Words("DISKV.MERGE ? ? ? LEN ?", e.key, draftOf(e), strings.ToUpper(e.lost.side), length)
	}
	return resp.Words("DISKV.MERGE ? ? LEN ?", e.key, draftOf(e), length)
}

// additions yields the commands of each transaction that adds elements to a hash, set or sorted set. None replaces a value.
func additions(e *entry) iter.Seq[[][][]byte] {
	return func(yield func([][][]byte) bool) {
		for rest := e.lost.elements; len(rest) > 0; {
			n, cost := 1, costOf(rest[0])
			for n < min(len(rest), mergedElements) && cost+costOf(rest[n])+len(e.key) <= batchBytes {
				cost += costOf(rest[n]) + len(e.key)
				n++
			}
			if !yield(addCommands(e, rest[:n])) {
				return
			}
			rest = rest[n:]
		}
	}
}

func addCommands(e *entry, elements []element) (commands [][][]byte) {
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
