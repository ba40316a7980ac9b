package undo

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/idlewrite"
	"diskv/shard"
)

// An accident may have done just what a client asks for later, such as an SADD of the same member. That write changes nothing, so it is
// no conflict, and the undo reverts it. The plan names such a write if the log has it, and otherwise counts the keys that may have one.

// observeUnchanged records a write that has left keys as they were.
func (p *plan) observeUnchanged(group shard.GroupID, w *history.Write) {
	v := &visit{Write: w, group: group}
	isRolledBack := p.selection.HasWrite(w) && len(p.selection.Kinds)+len(p.selection.Deleted) == 0
	if isRolledBack || w.Mark().Kind != "" {
		return
	}
	for c := range w.Changes() {
		if e := p.keys[c.DB][string(c.Key)]; e != nil && e.unchanged == nil && e.first.before(v.eventOf(c.Key).moment) {
			e.unchanged = v.described()
		}
	}
}

// mayRepeatUnseen reports whether a member may answer the repetition of a change without the log.
func (v *visit) mayRepeatUnseen(c *history.Change) bool {
	if c.Taken || !c.After.Exists() || c.Before.Exists() && isSooner(c.After.Deadline(), c.Before.Deadline()) {
		return false
	}
	return slices.ContainsFunc(v.commands(), func(args [][]byte) bool {
		if isScript(args) {
			return true
		}
		return len(args) > 1 && bytes.Equal(args[1], c.Key) && idlewrite.KindOf(strings.ToLower(string(args[0])), args) != 0
	})
}

// reverts reports whether the undo takes more from a key than a removal. For those, see noteReleases.
func (e *entry) reverts() bool { return !e.copies && (!e.merges || e.replaces > 0) }

// noteUnchanged tells of a key whose undo may revert a later write of the log.
func (u *Undo) noteUnchanged(e *entry) {
	if e.unchanged != nil && e.reverts() {
		u.tally.find(e.risk(Removed, 1, "a later write has found nothing to change, and the undo may revert what it has asked for: %v", e.unchanged))
	}
}

// noteRepetitions tells of the other keys whose undo may revert a later write.
func (u *Undo) noteRepetitions() {
	const text = "a write that changes nothing may leave no trace, so if a client has since asked for what a selected write did, the undo reverts that too: check %s"
	keys := 0
	for _, e := range u.pending {
		if e.repeatable && e.unchanged == nil && e.reverts() && e.queue == nil { // job queues have notes of their own
			keys++
		}
	}
	if keys > 0 {
		u.tally.find(Finding{Text: fmt.Sprintf(text, cli.Count(keys, "key"))}.risking(Removed, keys))
	}
}
