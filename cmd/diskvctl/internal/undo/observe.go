package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// From its first selected write on, each change of a key adds to its observations. They are facts, and decide nothing.

// observe records a change of a key of the plan.
func (p *plan) observe(v *visit, e *entry, c *history.Change, selected bool) error {
	at := v.eventOf(c.Key)
	if at.before(e.first.moment) {
		return nil
	}
	if e.last == nil || !at.before(e.last.moment) {
		e.last = at
		e.now = c.After
	}
	e.earlier.observe(v, at, e.first.Write, p, selected)
	if selected && !c.After.Exists() && (c.Deleted || len(p.selection.Kinds) > 0) {
		e.removals++
		e.earlier.observeRemoval(v, at)
	}
	isFirst := at.moment == e.first.moment
	s := step{moment: at.moment, selected: selected, foreign: v.byClient() && !selected, deleted: c.Deleted}
	if v.replacesMembers(c) {
		s.deleted = true
		s.rebuilt = len(v.commands()) > 1 || slices.ContainsFunc(v.commands(), isScript)
	}
	if v.mark.Kind == undomark.Merge {
		s.unfinished = v.leavesMergeUnfinished(e)
	}
	if s.foreign && !v.undoes(e.first.Slot) {
		e.observeDeadline(v, c)
		e.cleared = e.cleared || c.Deleted || s.rebuilt
		p.noteLate(e, v.described, p.preview.missesSlot(v.group, v.Slot))
	}
	if s.foreign && v.mark.Kind == "" {
		if err := e.observeStub(c); err != nil {
			return err
		}
	}
	if !isFirst && !p.overwriting && !p.copying {
		e.recallFirstLoss()
	}
	if selected {
		edit, err := editOf(c)
		if err != nil {
			return err
		}
		s.gained = edit.gained || edit.dropped
		p.observeSelected(v, at, e, c, edit)
	}
	if isFirst && !s.foreign {
		e.firstGained = e.firstGained || s.gained
	} else {
		e.trail.add(v, s, c)
	}
	return p.observeElements(v, at, e, c, selected)
}

// replacesMembers reports whether a change has put a new hash, set or sorted set in the place of one, as DEL with SADD does in a
// transaction. A sorted set may only be trimmed, and the log does not show what a script has called.
func (v *visit) replacesMembers(c *history.Change) bool {
	if !c.Discarded || !c.Before.Exists() || !c.After.Exists() {
		return false
	}
	if t := c.Before.Type(); t != kv.TypeZSet {
		return t == kv.TypeHash || t == kv.TypeSet
	}
	return !slices.ContainsFunc(v.commands(), isTrim) && !slices.ContainsFunc(v.commands(), isScript)
}

func isTrim(args [][]byte) bool { return hasName(args, "LTRIM") || hasName(args, "ZREMRANGE") }

// observeElements records what a change has done to the elements of a collection.
func (p *plan) observeElements(v *visit, at *event, e *entry, c *history.Change, selected bool) error {
	if selected || p.overwriting {
		if err := p.observeTaken(v, e, c); err != nil {
			return err
		}
	}
	if e.fields != nil {
		if err := e.fields.observe(v, at.moment, c, selected); err != nil {
			return err
		}
	}
	if selected || e.lost != nil {
		if err := e.observeDrops(v, at.moment, c); err != nil {
			return err
		}
	}
	if e.lost == nil {
		return nil
	}
	series := at.moment
	if n := len(e.trail); n > 0 && e.trail[n-1].end == at.Position {
		series = e.trail[n-1].moment
	}
	return e.lost.observe(v, at.moment, series, c, e.lostType)
}

// noteLate records a write of a client that the plan has not counted, if it is the first one of its key.
func (p *plan) noteLate(e *entry, write func() *Write, afterPreview bool) {
	e.previewed = e.previewed || !afterPreview
	if (p.shown || afterPreview) && e.late == nil {
		e.late = write()
	}
}

// noteUnseen records that a key may have writes which no log shows.
func (p *plan) noteUnseen(e *entry, unseen *Write, afterPreview bool) {
	e.unseen = unseen
	p.noteLate(e, func() *Write { return unseen }, afterPreview)
}

// observeSelected records what a selected write has removed from a key, and whether it has done more.
func (p *plan) observeSelected(v *visit, at *event, e *entry, c *history.Change, edit edit) {
	if e.selected == nil || !at.before(e.selected.moment) {
		e.selected = at
		e.after = c.After
	}
	v.gains = v.gains || edit.gained && v.byClient()
	e.gained = e.gained || edit.gained
	e.unasked = e.unasked || edit.gained && (edit.added || !v.included)
	e.altered = e.altered || edit.added || edit.shrank() || !onlyRedates(c)
	e.dropped = e.dropped || edit.dropped
	mayMerge := !p.copying && !p.overwriting
	if e.fields == nil && mayMerge && hasFields(c.Before) && (edit.replaced || p.replacing) {
		e.fields = &fieldLog{kind: c.Before.Type()}
	}
	if !edit.vanished && !edit.shrank() {
		return
	}
	e.mixed = e.mixed || e.shrank && e.lostType != c.Before.Type()
	e.shrank = true
	e.exchanged = e.exchanged || v.byClient() && (edit.gained || edit.dropped)
	e.lostType = c.Before.Type()
	if !mayMerge || !p.merging && edit.vanished && at.moment == e.first.moment { // see recallFirstLoss
		return
	}
	if e.lost == nil {
		e.lost = new(lost)
	}
	at.Write = v.described()
	s := loss{at: at, elements: edit.removed, freed: max(memoryOf(c.Before)-memoryOf(c.After), 0)}
	s.setVersions(c, edit)
	e.lost.losses = append(e.lost.losses, s)
}

// recallFirstLoss records the deletion of a collection at its next change. A plan without Merge needs that only to advise on a
// conflict, and most keys of a flush are none.
func (e *entry) recallFirstLoss() {
	if e.lost == nil && e.shrank && !e.after.Exists() && e.selected.moment == e.first.moment {
		s := loss{at: e.first}
		s.setVersions(&history.Change{Before: e.before}, edit{vanished: true})
		e.lost = &lost{losses: []loss{s}}
	}
}
