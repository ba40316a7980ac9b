package undo

import (
	"bytes"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// After COPY a b and DEL a, the key b has the only copy, also if the selection has only the COPY. So the plan records the
// writes outside the selection that remove, replace or trim the origin of a flow, and the derived keys stay. An origin
// that clients only use, with pops or with a new string, holds nothing back.

// takenOrigin is a key that a flow may have read, and whose value a later write outside the selection has taken.
type takenOrigin struct {
	now     kv.Value
	last    moment // of the change that has left now
	takings []*taking
}

// taking is such a write.
type taking struct {
	moment
	write  *Write
	value  kv.Value
	undone bool
	// repeated means that further takings have followed. They have no record, so a merge of this one does not settle it.
	repeated bool
}

// noteTakings records the changes of a write outside the selection to the origins of flows.
func (d *derivations) noteTakings(v *visit, mark undomark.Mark) {
	if len(d.byName) == 0 {
		return
	}
	for c := range v.Changes() {
		flows := d.byName[hashName(c.Key)]
		if flows == nil {
			continue
		}
		name, at := keyName{c.DB, string(c.Key)}, v.eventOf(c.Key).moment
		o := d.taken[name]
		takes := mark.Kind == "" && v.byClient() && takesValue(v, &c)
		switch {
		case takes && o.isReadAnew(flows, at):
			if o == nil {
				o = new(takenOrigin)
				d.taken[name] = o
			}
			o.takings = append(o.takings, &taking{moment: at, write: v.described(), value: c.Before})
		case takes && o != nil:
			o.takings[len(o.takings)-1].repeated = true
		}
		if o != nil {
			o.observe(at, c.After, mark.Of(c.Key))
		}
	}
}

// takesValue reports whether a write has removed a key otherwise than by a pop, or has replaced or trimmed a collection.
func takesValue(v *visit, c *history.Change) bool {
	switch {
	case !c.Before.Exists():
		return false
	case !c.After.Exists():
		return !c.Popped
	case c.Before.Type() != c.After.Type():
		return true
	case c.Before.Type() == kv.TypeString:
		return false
	case c.Discarded:
		return true
	}
	return slices.ContainsFunc(v.commands(), func(args [][]byte) bool { return replacesKey(args, c.Key) })
}

// replacesKey reports whether a command overwrites or removes a key, whatever it has.
func replacesKey(args [][]byte, key []byte) bool {
	if len(args) == 0 {
		return false
	}
	spec, known := kv.Find(args)
	if !known {
		return false
	}
	i := slices.IndexFunc(spec.Keys(args), func(named []byte) bool { return bytes.Equal(named, key) })
	if i < 0 {
		return false
	}
	flags := spec.KeyFlags(args, i)
	return slices.Contains(flags, "OW") || slices.Contains(flags, "RM")
}

// isReadAnew reports whether a flow before some moment may have read a value that no recorded write has taken. o may be nil.
func (o *takenOrigin) isReadAnew(flows []*flow, at moment) bool {
	return slices.ContainsFunc(flows, func(f *flow) bool {
		takenBefore := func(t *taking) bool { return !t.undone && f.at.before(t.moment) && t.before(at) }
		return f.at.before(at) && (o == nil || !slices.ContainsFunc(o.takings, takenBefore))
	})
}

// observe records a change of the key, which may be the undo of a taking.
func (o *takenOrigin) observe(at moment, value kv.Value, mark undomark.Mark) {
	if !at.before(o.last) {
		o.last = at
		o.now = value
	}
	for _, t := range o.takings {
		merged := !t.repeated && mark.Lists(undomark.Merge, t.write.Slot)
		t.undone = t.undone || merged || mark.Lists(undomark.Restore, t.write.Slot)
	}
}

// followTakings returns the keys that may have the values which later writes have taken.
func (p *plan) followTakings() (*descent, error) {
	d := p.derivations.newDescent()
	for name, o := range d.taken {
		for _, t := range o.takings {
			if err := p.followTaking(d, name, o.now, t); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

// followTaking adds the keys that may have the value which one write has taken from a key, unless that has it again.
func (p *plan) followTaking(d *descent, name keyName, now kv.Value, t *taking) error {
	if t.undone {
		return nil
	}
	origin := &entry{key: name.name, db: uint8(name.db), before: t.value, after: now}
	origin.selected = &event{moment: t.moment, Write: t.write}
	// The scripts of a queue name its stream of events, whose routine trims must not hold back all their keys.
	origin.shrank = mergeable(t.value.Type()) && t.value.Type() != kv.TypeStream
	flows, err := d.lossFlows(origin)
	if err != nil {
		return origin.unreadable(err)
	}
	if e := p.keys[name.db][name.name]; e != nil && e.selected != nil {
		tied, err := d.lossFlows(e) // the unit of the key protects these
		if err != nil || !e.before.Exists() {
			return err
		}
		flows = slices.DeleteFunc(flows, func(f *flow) bool { return slices.Contains(tied, f) || f.transfers(e) })
	}
	d.followFlows(origin, flows)
	return nil
}

// orphanOf returns the text of the conflict of a key that may have the value which a later write has taken from its origin.
func orphanOf(origin *entry) remark {
	return say("it may have the only copy of a value, because a selected write has derived it from %v, which has lost that value in %v: "+
		"widen the selection to that write, or add --overwrite, which discards this copy", origin, origin.selected.Write)
}
