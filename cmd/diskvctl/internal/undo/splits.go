package undo

import (
	"fmt"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// Overwrite discards the later writes of a key. If such a write has also changed a key that the undo does not overwrite, half
// of it stays: the receiver of a transfer keeps the money, and the sender gets it back. So the plan names and counts each such write.

// jointWrite is a later write that has changed several keys, and has done more than remove.
type jointWrite struct {
	*Write
	parts []jointPart
}

// jointPart is the change of one key.
type jointPart struct {
	db    int
	key   string
	at    moment
	entry *entry // nil unless a selected write of the key precedes it
}

// noteJoint records a write outside the selection that has changed a key of the plan, if an overwrite could split it.
func (p *plan) noteJoint(v *visit) error {
	isUndo := v.mark.Kind != "" // even if it only removes, it has taken back a write that did more
	keys, remains := 0, isUndo
	for c := range v.Changes() {
		if !history.IsUndoHelper(c.Key) {
			keys++
			remains = remains || c.After.Exists()
		}
	}
	if keys < 2 || !remains {
		return nil
	}
	w, gains := &jointWrite{Write: v.described()}, isUndo
	for c := range v.Changes() {
		if history.IsUndoHelper(c.Key) {
			continue
		}
		if !gains {
			edit, err := editOf(&c)
			if err != nil {
				return err
			}
			gains = edit.gained
		}
		part := jointPart{db: c.DB, key: string(c.Key), at: v.eventOf(c.Key).moment}
		if e := p.keys[c.DB][part.key]; e != nil && e.first.before(part.at) {
			part.entry = e
		}
		w.parts = append(w.parts, part)
	}
	if gains {
		p.joints = append(p.joints, w)
	}
	return nil
}

// noteSplits reports the later writes that the plan discards on some keys, and leaves on others.
func (u *Undo) noteSplits() error {
	standings := map[*entry]*standing{}
	for _, w := range u.plan.joints {
		var discarded []*entry
		var staying []jointPart
		for _, part := range w.parts {
			e := part.entry
			if e != nil && standings[e] == nil {
				st, err := e.standing()
				if err != nil {
					return err
				}
				standings[e] = &st
			}
			switch {
			case e != nil && !standings[e].holds(part.at):
			case e != nil && e.overwrites:
				discarded = append(discarded, e)
			default:
				staying = append(staying, part)
			}
		}
		if len(discarded) > 0 && len(staying) > 0 {
			u.splits = append(u.splits, discarded)
			u.tally.find(discarded[0].finding(Split, w.describeSplit(staying)))
		}
	}
	u.plan.joints = nil
	return nil
}

func (w *jointWrite) describeSplit(staying []jointPart) string {
	keys := fmt.Sprintf("key %.100q in database %d", staying[0].key, staying[0].db)
	if len(staying) > 1 {
		keys += " and " + cli.Count(len(staying)-1, "other key")
	}
	return fmt.Sprintf("--overwrite discards only a part of %v, whose change of %s stays; to take it back whole, select it too", w.Write, keys)
}

// Split returns the number of the discarded writes whose changes of other keys stay.
func (u *Undo) Split() (writes int64) {
	for _, discarded := range u.splits {
		if slices.ContainsFunc(discarded, func(e *entry) bool { return e.overwrites }) {
			writes++
		}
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
