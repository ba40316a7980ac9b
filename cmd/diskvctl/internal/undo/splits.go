package undo

import (
	"fmt"
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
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
	return !edit.gained && !edit.shrank(), err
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
	return part.overwrites && (part.unit != nil || !part.absent)
}

// remains reports whether the undo leaves an effect of the part.
func (part jointPart) remains() bool { return !part.overwrites && !part.idle }

// isSplit reports whether the undo discards the write on some keys, and leaves it on others.
func (w *jointWrite) isSplit() bool {
	remains := w.others > 0 || slices.ContainsFunc(w.parts, jointPart.remains)
	return w.indivisible && remains && slices.ContainsFunc(w.parts, jointPart.isDiscarded)
}

// describeSplit names a split write, and the keys on which it stays. If it has none so far, that is the blocker.
func (w *jointWrite) describeSplit(blocker *entry) string {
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
	if count == 0 {
		keys = blocker.String()
	}
	if count > 1 {
		keys += " and " + cli.Count(count-1, "other key")
	}
	return fmt.Sprintf("only a part of %v, whose change of %s stays", w.Write, keys)
}

// requireWholeDiscard lets a key lose a later write only if all other keys of that write lose it too.
func (g *graph) requireWholeDiscard(w *jointWrite, partial bool) {
	if !w.indivisible || partial {
		return
	}
	whole := g.condition(needs.Split, needs.Partial, func(blocker *entry) remark {
		return say("--overwrite would discard %s; select that write too, or add --partial; "+adviceInto, w.describeSplit(blocker))
	})
	if w.others > 0 || slices.ContainsFunc(w.parts, jointPart.remains) {
		whole.fail()
	}
	for _, part := range w.parts {
		if part.isDiscarded() {
			whole.guard(part.entry)
		}
		if !part.overwrites || part.idle {
			continue
		}
		loses := g.link() // a key that needs no write keeps its later ones if its unit stays
		g.nodes[loses.node].key = part.entry
		loses.needsKey(part.entry)
		if part.unit != nil {
			loses.needs(g.units[part.unit].node)
		}
		whole.needs(loses.node)
	}
}

// listOverwrites reports the keys that lose later writes, and the writes that this splits, each once. Without Partial, only a write
// to a counter of job ids can be split, by a conflict that arises during the undo.
func (u *Undo) listOverwrites() {
	for _, o := range u.unlisted {
		if o.overwrites {
			u.tally.find(o.finding(Overwritten, "%s", o.conflict.asConflict()))
		}
	}
	u.unlisted = nil
	for _, w := range u.joints {
		if w.named || !w.isSplit() {
			continue
		}
		w.named = true
		loser := w.parts[slices.IndexFunc(w.parts, jointPart.isDiscarded)]
		u.tally.find(loser.finding(Split, "--overwrite discards %s; to take it back whole, select it too", w.describeSplit(nil)))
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

// countDiscarded updates the count of the discarded writes after a ruling on a key.
func (u *Undo) countDiscarded(e *entry) {
	u.discarded += e.discards - e.discarded
	e.discarded = e.discards
}
