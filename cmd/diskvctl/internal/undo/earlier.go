package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
)

// trail.go decides which writes an undo has taken back. This file decides which selected writes after an undo stay.
//
// A repeated undo must not overwrite what clients have written since its first run, even if its selection includes those
// writes, as --since without --until does. So a key or a definition stays done once an undo has written it. That ends
// when somebody undoes that undo, or when the user or client that the selection names makes the mistake again, or when
// the selection names the slot of a later write.

// earlierUndo is what the log shows of the undos of one key or definition. The groups may come in any order.
type earlierUndo struct {
	last     *event   // the last write of an undo
	revoked  *event   // the last write that ends the effect of the undos before it
	followed bool     // by a selected write of a client
	removals []*event // the selected deletions that follow an undo, and that no other undo has taken back
}

// holds reports whether the key or definition is done.
func (u *earlierUndo) holds() bool {
	return u.last != nil && (u.revoked == nil || u.revoked.before(u.last.moment))
}

// covers reports whether a write needs no undo, because it belongs to an undo that holds, or follows it.
func (u *earlierUndo) covers(at *event) bool { return u.holds() && !at.before(u.last.moment) }

// observe records a change. first is the first selected write of the key or definition.
func (u *earlierUndo) observe(v *visit, at *event, first *Write, p *plan, selected bool) {
	if v.mark.Kind == undomark.Restore || v.mark.Kind == undomark.Merge {
		u.removals = slices.DeleteFunc(u.removals, func(removal *event) bool { return u.takesBack(v.mark, removal) })
	}
	namesAuthor := len(p.selection.By)+len(p.selection.Clients)+len(p.selection.Slots) > 0
	switch {
	case v.undoes(first.Slot), !p.merging && v.mark.Lists(undomark.Merge, first.Slot):
		u.last = later(u.last, at)
	case selected && namesAuthor:
		u.revoked = later(u.revoked, at)
	case u.last != nil && v.undoes(u.last.Position.String()):
		u.revoked = later(u.revoked, at)
	case selected && u.covers(at):
		u.followed = true
	}
}

// observeRemoval records a selected write that has deleted the key.
func (u *earlierUndo) observeRemoval(v *visit, at *event) {
	if u.covers(at) {
		u.removals = append(u.removals, &event{moment: at.moment, Write: v.described()})
	}
}

// takesBack reports whether a mark lists a removal, or a write between the last undo and that removal.
func (u *earlierUndo) takesBack(mark undomark.Mark, removal *event) bool {
	return slices.ContainsFunc(mark.Writes, func(write string) bool {
		p, _ := history.ParsePosition(write)
		return write == removal.Slot || u.last.Compare(p) < 0 && p.Compare(removal.Position) < 0
	})
}

// repeatedRemoval returns a selected write that has deleted the key again after an undo that holds, or nil.
func (u *earlierUndo) repeatedRemoval() *Write {
	if i := slices.IndexFunc(u.removals, u.covers); i >= 0 {
		return u.removals[i].Write
	}
	return nil
}

// later returns the later one of two events. known may be nil.
func later(known, next *event) *event {
	if known != nil && next.before(known.moment) {
		return known
	}
	return next
}
