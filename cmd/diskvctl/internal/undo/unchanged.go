package undo

import (
	"diskv/cmd/internal/history"
	"diskv/shard"
)

// An accident may have done just what a client asks for later, such as a PERSIST of the same key. That write changes nothing, so it is
// no conflict, and the undo reverts it. The plan names such a write if the log has it.
//
// But a DEL that finds no key is a conflict, because it may be a logout, and the undo would log that user in again. Only the
// accident's own repetitions are none: those of the connection that has removed the key, and those amid the selected writes.

// missedDeletion is a DEL or UNLINK that has not found a key of the plan.
type missedDeletion struct {
	*event
	of *entry
}

// observeUnchanged records a write that has left keys as they were.
func (p *plan) observeUnchanged(group shard.GroupID, w *history.Write) {
	v := &visit{Write: w, group: group}
	isRolledBack := p.selection.HasWrite(w) && len(p.selection.Kinds)+len(p.selection.Deleted) == 0
	if w.Mark().Kind != "" {
		return
	}
	for c := range w.Changes() {
		e := p.keys[c.DB][string(c.Key)]
		switch {
		case e == nil || !e.first.before(v.eventOf(c.Key).moment):
		case !c.After.Exists():
			p.observeMissed(v, e, v.eventOf(c.Key))
		case e.unchanged == nil && !isRolledBack:
			e.unchanged = v.described()
		}
	}
}

// observeMissed records a deletion that has not found a key, unless it repeats the accident.
func (p *plan) observeMissed(v *visit, e *entry, at *event) {
	at.Write = v.described()
	if !e.before.Exists() || at.Author() == e.first.Author() && shapeOf(v) == e.first.shape {
		return
	}
	s, missed := p.selection, missedDeletion{at, e}
	takesDeletions := len(s.Kinds)+len(s.Deleted) == 0 || namesWrites(s) && s.SeeksRemovals()
	switch {
	case !takesDeletions || !s.HasWrite(v.Write):
		p.noteMissed(missed)
	case p.ends == nil: // a selected write may still follow
		p.missed = append(p.missed, missed)
	case p.followsSelection(at):
		p.noteMissed(missed)
	}
}

// settleMissed records the waiting deletions that no selected write has followed. The exact command leaves those out too.
func (p *plan) settleMissed() {
	for _, missed := range p.missed {
		if missed.of.first.before(missed.moment) && p.followsSelection(missed.event) {
			p.noteMissed(missed)
		}
	}
	p.missed = nil
}

func (p *plan) followsSelection(at *event) bool {
	return at.origin.Compare(p.writes.spans[at.Group].last) > 0
}

func (p *plan) noteMissed(missed missedDeletion) {
	e := missed.of
	e.missed = missed.Write
	e.cleared = true
	p.noteLate(e, func() *Write { return missed.Write }, p.preview.missesSlot(missed.Group, missed.Position.Slot))
}

// reverts reports whether the undo takes more from a key than a removal.
func (e *entry) reverts() bool { return !e.copies && (!e.merges || e.replaces > 0) }

// noteUnchanged tells of a key whose undo may revert a later write of the log.
func (u *Undo) noteUnchanged(e *entry) {
	if e.unchanged != nil && e.reverts() {
		u.tally.find(e.risk(Removed, 1, "a later write has found nothing to change, and the undo may revert what it has asked for: %v", e.unchanged))
	}
}
