package undo

import (
	"diskv/cmd/internal/history"
	"diskv/shard"
)

// An accident may have done just what a client asks for later, such as a PERSIST of the same key. That write changes nothing, so it is
// no conflict, and the undo reverts it. The plan names such a write if the log has it.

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

// reverts reports whether the undo takes more from a key than a removal.
func (e *entry) reverts() bool { return !e.copies && (!e.merges || e.replaces > 0) }

// noteUnchanged tells of a key whose undo may revert a later write of the log.
func (u *Undo) noteUnchanged(e *entry) {
	if e.unchanged != nil && e.reverts() {
		u.tally.find(e.risk(Removed, 1, "a later write has found nothing to change, and the undo may revert what it has asked for: %v", e.unchanged))
	}
}
