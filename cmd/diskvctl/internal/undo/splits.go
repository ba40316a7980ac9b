package undo

import (
	"fmt"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// Overwrite discards the later writes of a key. If such a write has also changed a key that the undo does not overwrite, half
// of it would stay: the receiver of a transfer keeps the money, and the sender gets it back. So that key stays a conflict.
// With Partial it returns, and the plan names and counts each write that it splits. But see moves.go.

// jointWrite is a later write that has changed several keys.
type jointWrite struct {
	*Write
	parts       []jointPart // in the keys of the plan
	others      int         // changed keys that no selected write precedes
	firstOther  string      // describes one of them
	indivisible bool        // it has done more than remove
	moves       []move      // only with Partial
	named       bool        // its finding is out
}

// jointPart is the change of one key of the plan.
type jointPart struct {
	*entry
	at   moment
	idle bool // see [addsPresentMembers]
}

// overwrite is a key whose finding waits until no other key can hold it back.
type overwrite struct {
	*entry
	conflict *Write
}

// noteJoint records a write outside the selection that has changed a key of the plan, if it has several keys.
func (p *plan) noteJoint(v *visit) error {
	isUndo := v.mark.Kind != "" // even if it only removes, it has taken back a write that did more
	keys, remains := 0, false
	for c := range v.Changes() {
		if !history.IsUndoHelper(c.Key) {
			keys++
			remains = remains || c.After.Exists()
		}
	}
	if keys < 2 {
		return nil
	}
	w := &jointWrite{Write: v.described(), indivisible: isUndo}
	for c := range v.Changes() {
		if history.IsUndoHelper(c.Key) {
			continue
		}
		if remains && !w.indivisible {
			edit, err := editOf(&c)
			if err != nil {
				return err
			}
			w.indivisible = edit.gained
		}
		if err := w.add(p.keys[c.DB][string(c.Key)], v.eventOf(c.Key).moment, &c); err != nil {
			return err
		}
	}
	if w.indivisible || len(w.parts) > 1 {
		p.joints = append(p.joints, w)
	}
	if !w.indivisible || !p.partial {
		return nil
	}
	return w.noteMoves(v)
}

// add adds the change of a key. Its entry is nil if the plan has none.
func (w *jointWrite) add(e *entry, at moment, c *history.Change) error {
	idle, err := addsPresentMembers(c)
	switch {
	case err != nil:
		return err
	case e != nil && e.first.before(at):
		w.parts = append(w.parts, jointPart{entry: e, at: at, idle: idle})
	case !idle:
		if w.others == 0 {
			w.firstOther = describeKey(c.DB, string(c.Key))
		}
		w.others++
	}
	return nil
}

// hasMembers reports whether a value is a set or a sorted set.
func hasMembers(v kv.Value) bool {
	return v.Exists() && (v.Type() == kv.TypeSet || v.Type() == kv.TypeZSet)
}

// addsPresentMembers reports whether a change has left a set as it was. Sidekiq does that with each push, to register the queue.
func addsPresentMembers(c *history.Change) (bool, error) {
	if !hasMembers(c.Before) || !hasMembers(c.After) {
		return false, nil
	}
	edit, err := editOf(c)
	return !edit.gained && len(edit.removed) == 0, err
}

// takeJoints takes the joint writes from the plan, with those parts that no undo has taken back.
func (u *Undo) takeJoints() error {
	standings := map[*entry]*standing{}
	for _, w := range u.plan.joints {
		for _, part := range w.parts {
			if standings[part.entry] != nil {
				continue
			}
			st, err := part.standing()
			if err != nil {
				return err
			}
			standings[part.entry] = &st
		}
		w.parts = slices.DeleteFunc(w.parts, func(part jointPart) bool { return !standings[part.entry].holds(part.at) })
	}
	u.joints = u.plan.joints
	u.plan.joints = nil
	return nil
}

// isDiscarded reports whether the undo removes the effect of the part. To leave an independent key absent removes nothing.
func (part jointPart) isDiscarded() bool {
	return part.overwrites && (part.unit != nil || !part.needsNoWrite)
}

// remains reports whether the undo leaves an effect of the part.
func (part jointPart) remains() bool { return !part.overwrites && !part.idle }

// isSplit reports whether the undo discards the write on some keys, and leaves it on others.
func (w *jointWrite) isSplit() bool {
	remains := w.others > 0 || slices.ContainsFunc(w.parts, jointPart.remains)
	return w.indivisible && remains && slices.ContainsFunc(w.parts, jointPart.isDiscarded)
}

// describeSplit names a split write, and the keys on which it stays.
func (w *jointWrite) describeSplit() string {
	keys, count := w.firstOther, w.others
	for _, part := range w.parts {
		if !part.remains() {
			continue
		}
		if count == 0 {
			keys = part.String()
		}
		count++
	}
	if count > 1 {
		keys += " and " + cli.Count(count-1, "other key")
	}
	return fmt.Sprintf("only a part of %v, whose change of %s stays", w.Write, keys)
}

// holdSplits reports the keys whose overwrite would split a write as conflicts, and returns the other pending keys.
func (u *Undo) holdSplits(pending []*entry) (_ []*entry, err error) {
	if u.Partial {
		return pending, nil
	}
	for u.leaveSplitKeys() {
		pending, err = u.dropStaying(pending)
		if err != nil {
			return nil, err
		}
	}
	return pending, nil
}

// dropStaying reports the keys that new conflicts hold back, and returns the pending keys without both.
func (u *Undo) dropStaying(pending []*entry) (rest []*entry, err error) {
	for run := range runs(pending) {
		kept := slices.DeleteFunc(slices.Clone(run), func(e *entry) bool { return e.stays || e.transient && e.unit.blocker != nil })
		if unit := run[0].unit; unit != nil && unit.blocker != nil {
			kept, err = u.holdBack(kept)
		}
		if err != nil {
			return nil, err
		}
		rest = append(rest, kept...)
	}
	return u.holdQueues(rest)
}

// leaveSplitKeys makes a conflict of each key that would lose a part of a write, and returns whether there was one. The other
// later writes of that key and of its unit then stay too, so they may hold back further keys.
func (u *Undo) leaveSplitKeys() (found bool) {
	writesOf := map[*entry][]*jointWrite{}
	for _, w := range u.joints {
		for _, part := range w.parts {
			writesOf[part.entry] = append(writesOf[part.entry], w)
		}
	}
	for open := slices.Clone(u.joints); len(open) > 0; open = open[1:] {
		w := open[0]
		if !w.isSplit() {
			continue
		}
		found = true
		text := "--overwrite would discard " + w.describeSplit() + "; select that write too, or add --partial; " + adviceInto
		for _, part := range w.parts {
			if !part.isDiscarded() {
				continue
			}
			for _, e := range u.leaveSplitKey(part.entry, text) {
				open = append(open, writesOf[e]...)
			}
		}
	}
	return found
}

// leaveSplitKey reports a conflict, and returns the keys that keep their later writes because of it.
func (u *Undo) leaveSplitKey(e *entry, text string) []*entry {
	if e.skipped {
		e.skipped = false
		u.tally.report.Done--
	}
	u.awaitsMerge = true
	u.leave(e, text)
	if e.unit == nil {
		return []*entry{e}
	}
	u.spareHeldBack(e.unit.members)
	return e.unit.members
}

// spareHeldBack spares the keys of a unit that stays, also those that need no write.
func (u *Undo) spareHeldBack(run []*entry) {
	if u.Partial || run[0].unit == nil || run[0].unit.blocker == nil {
		return
	}
	for _, e := range run {
		u.spare(e)
	}
}

// listOverwrites reports the keys that lose later writes, and the writes that this splits, each once. Without Partial, only a write
// to a counter of job ids can be split, by a conflict that arises during the undo.
func (u *Undo) listOverwrites() {
	for _, o := range u.unlisted {
		if o.overwrites {
			u.tally.find(o.finding(Overwritten, o.conflict.asConflict()))
		}
	}
	u.unlisted = nil
	for _, w := range u.joints {
		if w.named || !w.isSplit() {
			continue
		}
		w.named = true
		loser := w.parts[slices.IndexFunc(w.parts, jointPart.isDiscarded)]
		u.tally.find(loser.finding(Split, "--overwrite discards "+w.describeSplit()+"; to take it back whole, select it too"))
	}
}

// Split returns the number of the discarded writes whose changes of other keys stay.
func (u *Undo) Split() (writes int64) {
	for _, w := range u.joints {
		if w.isSplit() {
			writes++
		}
	}
	return writes
}

// Discarded returns the number of the later writes whose effect Overwrite discards, on one key or on several.
func (u *Undo) Discarded() int64 {
	writes := u.discarded
	for _, w := range u.joints {
		var keys int64
		for _, part := range w.parts {
			if part.overwrites {
				keys++
			}
		}
		writes -= max(keys-1, 0)
	}
	return writes
}

// discard counts the later writes that the restore of a key discards.
func (u *Undo) discard(e *entry, writes int64) {
	u.discarded += writes - e.discarded
	e.discarded = writes
	e.overwrites = true
}

// spare takes the later writes of a key out of the count of the discarded ones.
func (u *Undo) spare(e *entry) {
	u.discarded -= e.discarded
	e.discarded = 0
	e.overwrites = false
}
