package undo

import (
	"fmt"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
)

// To take an undo back is to repeat its mistake. And beside other writes, an undo would be a write to take back on one of
// its keys and the end of a selected write on another one, which halves it. So a selection has either undos or other writes:
//
//  1. Only slots select an undo: --slot, or a range of two slots that begins with an undo. No filter of deletions does.
//  2. A selection that has both by that rule is refused.
//  3. A selected undo is an ordinary write. Its mark means nothing to the plan, and its keys always return together.

// undoFilter decides which writes of undos a selection has.
type undoFilter struct {
	leftOut      int    // writes of undos that match the selection, and take back none of its writes
	firstLeftOut *Write // nil: none
}

// namesUndos reports whether a selection is exact enough to have an undo.
func namesUndos(s *history.Selection) bool {
	filtered := len(s.Kinds)+len(s.Deleted) > 0 || s.Deleters
	return !filtered && (len(s.Slots) > 0 || s.First.Slot != 0 && s.Last.Slot != 0)
}

// admitsUndo reports whether the next write of an undo that matches the selection belongs to it.
func (p *plan) admitsUndo() bool {
	if !namesUndos(p.selection) {
		return false
	}
	return len(p.selection.Slots) > 0 || p.writes.count == 0 || p.writes.undo != nil
}

// leaveOutUndo counts the write of an undo that matches the selection, unless it is only an earlier run of this one.
func (p *plan) leaveOutUndo(v *visit, mark undomark.Mark) {
	changes := false
	for c := range v.Selected(p.selection) {
		if history.IsUndoHelper(c.Key) {
			continue
		}
		if e := p.keys[c.DB][string(c.Key)]; e != nil && mark.Lists(mark.Kind, e.first.Slot) {
			return
		}
		changes = true
	}
	if !changes || mark.Kind == undomark.Into && p.writes.count > 0 {
		return
	}
	p.undos.leftOut++
	if p.undos.firstLeftOut == nil {
		p.undos.firstLeftOut = v.described()
	}
}

// remark tells of the undos that the selection leaves out, or returns "".
func (f *undoFilter) remark() string {
	if f.leftOut == 0 {
		return ""
	}
	return fmt.Sprintf("the selection leaves out %s of earlier undos, from slot %s on; to take an undo back, select only that, with --slot or --since SLOT --until SLOT, and without --kind",
		cli.Count(f.leftOut, "write"), f.firstLeftOut.Place())
}

// checkUndos refuses a selection that has both undos and other writes.
func (s *selected) checkUndos() error {
	if s.undo == nil || s.ordinary == nil {
		return nil
	}
	return fmt.Errorf("the selection has both the undo in slot %s and the write %v: take them back in turn, the newest first; "+
		"--client tells an undo from the writes of other clients", s.undo.Place(), s.ordinary)
}
