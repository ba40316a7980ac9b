package undo

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/client"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// Several undos may run at once, and two that return the same element would double it. So a transaction fails if another
// undo has written its key since its plan read the log. The loser reads on in the log, and decides anew.
//
//   - A restore and a copy watch their key.
//   - A merge cannot watch a busy key. Its first step watches the key's receipt: a name that each step of a merge writes and
//     deletes. So does a restore, unless it takes back only the last write of a client. A merge of that write watches the key.
//   - The later steps of a merge cannot watch the receipt, which they write themselves. They watch a claim, which the first
//     step has set to the id of its run. Each other undo of the key deletes the claim, so a killed run blocks nobody.
//   - Each run has its own drafts.

func receiptOf(e *entry) string { return helperPrefix(e) + ":merged" }

func claimOf(e *entry) string { return helperPrefix(e) + ":claim" }

// receiptCommands is the number of the commands of a receipt.
const receiptCommands = 2

// receipt returns the commands that fail the guard of each other merge of a key, whether or not that has begun.
func receipt(e *entry) [][][]byte {
	return [][][]byte{resp.Words("SET ? 1", receiptOf(e)), resp.Words("DEL ? ?", receiptOf(e), claimOf(e))}
}

// laterStep returns a step of a merge that holds the claim. The given commands come last.
func laterStep(e *entry, commands ...[][]byte) [][][]byte {
	return append([][][]byte{resp.Words("SET ? 1", receiptOf(e)), resp.Words("DEL ?", receiptOf(e))}, commands...)
}

// unfinishedReceipt replaces the first command of a step that others must follow. So the log shows a merge that has stopped halfway.
func unfinishedReceipt(e *entry) [][]byte { return resp.Words("SET ? more", receiptOf(e)) }

// leavesMergeUnfinished reports whether a step of the merge of a key is not the last one. That of a stream leaves its draft.
func (v *visit) leavesMergeUnfinished(e *entry) bool {
	if e.lostType == kv.TypeStream {
		draft := helperPrefix(e) + draftInfix
		for c := range v.Changes() {
			if c.After.Exists() && strings.HasPrefix(string(c.Key), draft) {
				return true
			}
		}
		return false
	}
	_, commands, _ := kv.ReadTransaction(v.Args())
	return len(commands) > 0 && slices.EqualFunc(commands[0], unfinishedReceipt(e), slices.Equal)
}

// needsReceipt reports whether the restore of a key could escape a merge that another undo has planned.
func (e *entry) needsReceipt() bool {
	if e.merges || len(e.trail) == 0 && !e.first.isUndo {
		return false
	}
	return e.shrank || isMergeable(e.before) || isMergeable(e.now)
}

func isMergeable(v kv.Value) bool { return v.Exists() && mergeable(v.Type()) }

// restsSinceSelection reports whether the last change of a key is a selected write.
func (e *entry) restsSinceSelection() bool {
	return e.selected != nil && e.selected.moment == e.last.moment
}

// receipts returns the commands that end a transaction with some keys. One that only deletes gets none, because it returns
// nothing, and a full group must take it.
func receipts(entries []*entry) (b batch) {
	if !slices.ContainsFunc(entries, func(e *entry) bool { return !e.deletes() }) {
		return b
	}
	for _, e := range entries {
		if e.transient { // no watch notices the DEL of an absent key
			b.add(e, resp.Words("SET ? 1", e.key), resp.Words("DEL ?", e.key))
		}
		if e.needsReceipt() {
			b.add(e, receipt(e)...)
		}
	}
	return b
}

// claimCommand returns the command by which the first step of a merge takes the claim.
func claimCommand(e *entry) [][]byte {
	return resp.Words("SET ? ? PX ?", claimOf(e), e.runID(), draftLife.Milliseconds())
}

func (e *entry) runID() string { return strconv.FormatUint(e.run, 16) }

// watchClaim gives a merge the guard for its later steps. It returns false if the run has lost the claim.
func (m *merger) watchClaim(ctx context.Context) (held bool, _ error) {
	e := m.entry
	limited, cancel := m.target.limited(ctx)
	defer cancel()
	token, err := m.target.client.Do(limited, client.Command{Args: resp.Words("DISKV.WATCH ?", claimOf(e)), Key: 1, DB: int(e.db)})
	if err != nil {
		return false, explain(err)
	}
	var group, slot uint64
	if _, err := fmt.Sscan(strings.ReplaceAll(string(token.Str), "-", " "), &group, &slot); err != nil {
		return false, fmt.Errorf("the reply %q of DISKV.WATCH: %w", token.Str, err)
	}
	owner, _, err := m.target.ofKeys(ctx, client.Since{DB: int(e.db)}, [][][]byte{resp.Words("GET ?", claimOf(e))})
	if err != nil || string(owner[0].Str) != e.runID() {
		return false, err
	}
	m.guard.Group = shard.GroupID(group)
	m.guard.Slot = slot
	m.guard.Keys = []string{claimOf(e)}
	return true, nil
}

// releaseClaim deletes the claim of a merge that has ended, unless another run has it. After a failure it expires.
func (m *merger) releaseClaim(ctx context.Context) {
	if !m.begun || !m.entry.mergesInSteps() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	if held, _ := m.watchClaim(ctx); !held {
		return
	}
	guard := m.guard
	guard.Name = m.entry.mark()
	_, _, _ = m.target.transact(ctx, guard, [][][]byte{resp.Words("DEL ?", claimOf(m.entry))})
}
