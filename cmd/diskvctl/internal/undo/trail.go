package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// Undos overlap, and an undo keeps no state. So each one derives from the log which writes still hold on a key.
//
// The rule, for each key by itself:
//  1. A write holds from its slot on. So does a merge.
//  2. A restore returns the key to its state before the earliest write that its mark lists and that has changed this key.
//     Exactly the writes that held then hold again, so a restore also takes back merges and other restores.
//  3. That write may precede the selection, where the plan does not see it. Unless the mark or the restored value excludes
//     that, the restore is opaque: the plan knows neither what it has taken back, nor where the elements are now.
//  4. A merge takes back only the removals that it lists. To every other write it is a later write of a client.
//  5. A restore takes back a selected undo only if it lists it, and is opaque otherwise. Its own plan has seen that undo as
//     the end of other writes, and so has left the other keys of that undo alone.
//  6. A merge that lists an undo reverses it only in part. If that undo has changed which selected writes hold, the key is a
//     conflict while the merge holds. See redo.go.
//
// What a later undo may assume:
//   - A key is done if each selected write has ceased to hold, or is taken back by a merge that holds.
//   - It may be restored if only selected writes hold.
//   - It may be merged if no opaque restore holds, and the logs show all its changes. Only the writes that hold count,
//     both as losses and as later writes of an element.
//   - Anything else is a conflict.

// step is a change of a key, or a series of writes outside the selection.
type step struct {
	moment
	end      history.Position // of the last write of a series
	write    *Write           // nil for an expiry, an eviction and most selected writes
	writes   int64            // outside the selection
	former   *kv.Value        // nil in a long trail
	undo     *undoStep        // nil unless it is a restore or a merge
	selected bool
	foreign  bool // a client has made it outside the selection
	gained   bool // it is selected, and has done more than remove
	deleted  bool // it has deleted the key, or has replaced all its members
	rebuilt  bool // a transaction or script has replaced them
	// unfinished means that it is a step of a merge, and not the last one.
	unfinished bool
}

// undoStep is what the log shows of a restore or a merge.
type undoStep struct {
	undomark.Mark
	earliest history.Position // of the listed writes
	result   kv.Value
}

// detailedSteps is the number of the first changes of a key that keep their former values, and form no series.
const detailedSteps = 64

// trail has the changes of a key after its first selected write. The groups may come in any order.
type trail []step

// add records a change.
func (t *trail) add(v *visit, s step, c *history.Change) {
	s.end = s.Position
	if s.foreign {
		s.writes = 1
	}
	if v.isUndo() {
		s.undo = &undoStep{Mark: v.mark, earliest: v.earliestListed(), result: c.After}
	}
	detailed := len(*t) < detailedSteps || s.undo != nil || s.deleted
	if !detailed && s.foreign {
		if last := &(*t)[len(*t)-1]; last.foreign && last.former == nil && last.tenure == s.tenure {
			last.writes += s.writes
			last.end = s.Position
			return
		}
	}
	if detailed {
		s.former = new(c.Before)
	}
	if s.foreign || s.undo != nil {
		s.write = v.described()
	}
	*t = append(*t, s)
}

// sort puts the changes of several groups in order.
func (t trail) sort() { slices.SortStableFunc(t, func(a, b step) int { return a.compare(b.moment) }) }

// selectedWrites appends the selected writes of the trail to a list, until that has some length.
func (t trail) selectedWrites(list []string, most int) []string {
	for i := 0; i < len(t) && len(list) < most; i++ {
		if t[i].selected {
			list = append(list, t[i].String())
		}
	}
	return list
}

// standing has the writes that hold on a key.
type standing struct {
	steps    []*step // in the order of the log
	opaque   *step   // the last opaque restore among them, or nil
	redo     *step   // a merge among them that has reversed an undo of the selected writes, or nil
	discards bool    // one restore has taken back both selected writes and others
}

// link is a step that holds, on top of those that held before it.
type link struct {
	*step
	below  *link
	opaque bool
}

// standing applies the rule to the trail of a key.
func (e *entry) standing() (st standing, _ error) {
	e.trail.sort()
	steps := []*step{{moment: e.first.moment, end: e.first.Position, former: &e.before, selected: true, gained: e.firstGained}}
	for i := range e.trail {
		steps = append(steps, &e.trail[i])
	}
	var top *link
	heldBefore := make([]*link, len(steps))
	targets := map[*step]int{}
	for i, s := range steps {
		heldBefore[i] = top
		if s.undo == nil || s.undo.Kind != undomark.Restore {
			top = &link{step: s, below: top}
			continue
		}
		target, exact, err := targetOf(s, steps[:i])
		if err != nil {
			return st, e.unreadable(err)
		}
		if target >= 0 && e.first.isUndo && s.passesOver(steps[target:i]) {
			target = -1
			exact = false
		}
		if target >= 0 {
			st.discards = st.discards || top.mixesAbove(heldBefore[target])
			top = heldBefore[target]
			targets[s] = target
		}
		if !exact {
			top = &link{step: s, below: top, opaque: true}
		}
	}
	for ; top != nil; top = top.below {
		st.steps = append(st.steps, top.step)
		if top.opaque && st.opaque == nil {
			st.opaque = top.step
		}
	}
	slices.Reverse(st.steps)
	st.redo = st.findRedo(steps, targets)
	return st, nil
}

// passesOver reports whether some steps have a selected write that a restore does not list.
func (s *step) passesOver(steps []*step) bool {
	return slices.ContainsFunc(steps, func(earlier *step) bool { return earlier.selected && !s.undo.Lists(undomark.Restore, earlier.String()) })
}

// mixesAbove reports whether both selected writes and others hold on top of a link.
func (l *link) mixesAbove(base *link) bool {
	selected, foreign := false, false
	for ; l != nil && l != base; l = l.below {
		selected = selected || l.selected
		foreign = foreign || l.foreign
	}
	return selected && foreign
}

// targetOf returns the index of the earliest step that a restore has certainly taken back, or -1. exact means that the key
// has its state from before that step.
func targetOf(restore *step, steps []*step) (target int, exact bool, _ error) {
	first, hidden := steps[0], false // a series hides its writes
	target = -1
	for i, s := range steps {
		expiresFirst := i > 0 && i+1 < len(steps) && steps[i+1].moment == s.moment
		if !expiresFirst && restore.undo.Lists(undomark.Restore, s.String()) {
			target = i
			break
		}
		hidden = hidden || s.end != s.Position
	}
	oneLog := restore.tenure == first.tenure
	switch {
	case target >= 0 && !hidden && oneLog && restore.undo.earliest.Compare(first.Position) >= 0:
		return target, true, nil
	case target >= 0 && len(restore.undo.Writes) == 1:
		return target, true, nil
	case target < 0 && (hidden || !oneLog), target >= 0 && steps[target].former == nil:
		return -1, false, nil
	}
	former := *steps[max(target, 0)].former
	same, err := sameValue(former, restore.undo.result)
	if same || err != nil {
		return max(target, 0), true, err
	}
	if target != 0 {
		return -1, false, nil
	}
	changes, err := changesWithTime(former)
	if changes {
		return 0, false, err
	}
	return -1, false, err
}

// sameValue reports whether two versions of a key have one content and one deadline.
func sameValue(a, b kv.Value) (bool, error) {
	const drift = 1000 // ms by which the clocks of two slots may differ
	if !a.Exists() || !b.Exists() {
		return a.Exists() == b.Exists(), nil
	}
	if a.Type() != b.Type() || max(a.Deadline()-b.Deadline(), b.Deadline()-a.Deadline()) > drift {
		return false, nil
	}
	if a.IsSealed() || b.IsSealed() {
		return sameList(a, b)
	}
	d, err := history.Compare(history.Change{Before: a, After: b})
	if err != nil {
		return false, err
	}
	return slices.Equal(d.Before.String, d.After.String) && slices.EqualFunc(slices.Collect(d.Before.Elements), slices.Collect(d.After.Elements), sameWords), nil
}

func sameWords(x, y element) bool { return slices.EqualFunc(x, y, slices.Equal) }

// changesWithTime reports whether the restore of a value may differ from it, because the value has deadlines or other dates.
func changesWithTime(v kv.Value) (bool, error) {
	if !v.Exists() {
		return false, nil
	}
	fields, err := fieldDeadlines(v)
	return v.Deadline() != 0 || len(fields) > 0 || v.Type() == kv.TypeStream, err
}

// holds reports whether the write at a moment holds.
func (st *standing) holds(at moment) bool {
	i, found := slices.BinarySearchFunc(st.steps, at, func(s *step, at moment) int { return s.compare(at) })
	return found || i > 0 && st.steps[i-1].tenure == at.tenure && at.Compare(st.steps[i-1].end) <= 0
}

// merged returns the selected writes whose removals a merge that holds has returned.
func (st *standing) merged() map[moment]bool {
	if len(st.steps) < 2 {
		return nil
	}
	merged, open := map[moment]bool{}, map[string]moment{}
	for _, s := range st.steps {
		if s.undo != nil && s.undo.Kind == undomark.Merge {
			for _, write := range s.undo.Writes {
				if at, found := open[write]; found {
					merged[at] = true
				}
			}
		}
		if s.selected {
			open[s.String()] = s.moment
		}
	}
	return merged
}

// hasUnfinishedMerge reports whether the last merge of a selected write has stopped between its steps.
func (st *standing) hasUnfinishedMerge() bool {
	for i, s := range slices.Backward(st.steps) {
		merges := func(earlier *step) bool { return earlier.selected && s.undo.Lists(undomark.Merge, earlier.String()) }
		if s.undo != nil && slices.ContainsFunc(st.steps[:i], merges) {
			return s.unfinished
		}
	}
	return false
}

// laterDeletions returns the deletions outside the selection whose elements no merge has returned, the newest first.
func (st *standing) laterDeletions() (deletions []*step) {
	var merges []*undoStep
	for _, s := range slices.Backward(st.steps) {
		if s.undo != nil {
			merges = append(merges, s.undo)
			continue
		}
		if s.foreign && s.deleted && !slices.ContainsFunc(merges, func(m *undoStep) bool { return m.Lists(undomark.Merge, s.String()) }) {
			deletions = append(deletions, s)
		}
	}
	return deletions
}

// isRebuilt reports whether a transaction or script outside the selection has replaced all members.
func (st *standing) isRebuilt() bool {
	return slices.ContainsFunc(st.laterDeletions(), func(s *step) bool { return s.rebuilt })
}

// outstanding returns the first selected write that is still to take back, or nil. merged has the result of that method.
func (st *standing) outstanding(merged map[moment]bool) *step {
	for _, s := range st.steps {
		if s.selected && (s.gained || !merged[s.moment]) {
			return s
		}
	}
	return nil
}

// changesSince has the later writes of clients whose effect a key has.
type changesSince struct {
	first  *Write // nil: none
	writes int64
}

// changesSince returns the writes outside the selection that hold.
func (st *standing) changesSince() (since changesSince) {
	for _, s := range st.steps {
		if !s.foreign {
			continue
		}
		if since.first == nil {
			since.first = s.write
		}
		since.writes += s.writes
	}
	return since
}
