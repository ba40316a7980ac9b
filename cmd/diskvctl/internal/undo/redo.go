package undo

import (
	"slices"

	"diskv/internal/state/undomark"
)

// A merge can return what an undo has removed. Its mark then lists that undo, and not the write which the undo was about. So two
// selections lead to the same elements, and neither finds the merge of the other one listed. Jobs would return twice, or a
// write would count as done on a key that has its effect again. Both selections therefore treat such a key as a conflict.

func (s *step) isMerge() bool { return s.undo != nil && s.undo.Kind == undomark.Merge }

// findRedo returns a merge that holds, and lists an undo that bears on the selection: one that has taken back a selected write,
// or another such undo. targets has the index of the earliest step that each restore has taken back.
func (st *standing) findRedo(steps []*step, targets map[*step]int) *step {
	if !slices.ContainsFunc(st.steps, (*step).isMerge) {
		return nil
	}
	bearing, last := map[string]*step{}, 0
	for i, s := range steps {
		target, restores := targets[s]
		bears := s.selected || restores && target <= last
		if s.isMerge() {
			listsUndo := slices.ContainsFunc(s.undo.Writes, func(write string) bool { return bearing[write] != nil && bearing[write].undo != nil })
			if listsUndo && st.holds(s.moment) {
				return s
			}
			bears = slices.ContainsFunc(s.undo.Writes, func(write string) bool { return bearing[write] != nil })
		}
		if bears {
			bearing[s.String()] = s
			last = i
		}
	}
	return nil
}

// mergeOfEarlierWrite returns a merge that holds, and may be about a write before the first selected one, or nil.
func (st *standing) mergeOfEarlierWrite(first moment) *step {
	for i, s := range st.steps {
		if !s.isMerge() || s.tenure == first.tenure && s.undo.earliest.Compare(first.Position) >= 0 {
			continue
		}
		listed := func(earlier *step) bool { return earlier.selected && s.undo.Lists(undomark.Merge, earlier.String()) }
		if !slices.ContainsFunc(st.steps[:i], listed) {
			return s
		}
	}
	return nil
}

// obstacleOfRedo returns the text of a conflict if a merge has reversed an undo of the selected writes, or nothing.
func (e *entry) obstacleOfRedo(st *standing) remark {
	if st.redo == nil || e.copies {
		return remark{}
	}
	return say("the merge in %s has reversed an earlier undo, so the log does not tell what is left to take back: "+
		"undo that merge first, with --slot; "+adviceInto, st.redo.write.Place())
}

// obstacleToRedo returns the text of a conflict if the elements that a selected undo has removed may be back already, or nothing.
func (e *entry) obstacleToRedo(st *standing) remark {
	if !e.first.isUndo || !e.shrank {
		return remark{}
	}
	merge := st.mergeOfEarlierWrite(e.first.moment)
	if merge == nil {
		return remark{}
	}
	return say("the merge in %s may have returned the elements that the selected undo has removed; "+adviceInto, merge.write.Place())
}
