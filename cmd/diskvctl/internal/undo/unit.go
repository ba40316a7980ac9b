package undo

import (
	"cmp"
	"hash/maphash"
	"iter"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// Half of a RENAME or of a transfer is a state that never existed. So the keys of a write return together or not at all,
// and writes that share a key form one unit. A write that only removes ties no keys, or else one new key would block the
// undo of a flush.

// unit has the keys that hold each other back.
type unit struct {
	parent  *unit // the unit that this one has joined
	members []*entry
	outside []history.Change // of its writes, to keys that the selection leaves out
	blocker *entry           // the first member that cannot return
	refusal error            // of the group, to take it as one transaction
}

// root shortens the way to the unit that this one belongs to, and returns that.
func (u *unit) root() *unit {
	for u.parent != nil {
		if u.parent.parent != nil {
			u.parent = u.parent.parent
		}
		u = u.parent
	}
	return u
}

// tie puts the keys of a write into one unit.
func tie(entries []*entry, outside []history.Change) {
	if len(entries) == 1 && len(outside) == 0 {
		return
	}
	var joined *unit
	for _, e := range entries {
		if e.unit != nil {
			joined = e.unit.root()
			break
		}
	}
	if joined == nil {
		joined = new(unit)
	}
	joined.outside = append(joined.outside, outside...)
	for _, e := range entries {
		joined.absorb(cmp.Or(e.unit, joined).root())
		e.unit = joined
	}
}

// absorb lets one root join another.
func (u *unit) absorb(other *unit) {
	if other != u {
		other.parent = u
		u.outside = append(u.outside, other.outside...)
	}
}

// runs yields the neighbours that share a unit. Any other entry is a run of its own.
func runs(entries []*entry) iter.Seq[[]*entry] {
	return func(yield func([]*entry) bool) {
		for rest := entries; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[0].unit != nil && rest[n].unit == rest[0].unit {
				n++
			}
			if !yield(rest[:n:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// stranded has hashes of the values and elements that have left keys which will not get them back.
type stranded map[uint64]bool

var contentSeed = maphash.MakeSeed()

// contentOnlyIn returns hashes of the value or the elements that one version of a key has, and another one lacks.
func contentOnlyIn(v, other kv.Value, db int, key []byte) (hashes []uint64, _ error) {
	if !v.Exists() {
		return nil, nil
	}
	d, err := history.Compare(history.Change{DB: db, Key: key, Before: v, After: other})
	if err != nil {
		return nil, err
	}
	switch v.Type() {
	case kv.TypeString:
		if !other.Exists() || other.Type() != kv.TypeString || string(d.Before.String) != string(d.After.String) {
			hashes = append(hashes, maphash.Bytes(contentSeed, d.Before.String))
		}
	case kv.TypeHash:
		for words := range d.Before.Elements {
			hashes = append(hashes, maphash.Bytes(contentSeed, words[1]))
		}
	default:
		for words := range d.Before.Elements {
			hashes = append(hashes, maphash.Bytes(contentSeed, words[len(words)-1]))
		}
		if len(hashes) == 0 && !d.Edited { // a Bloom filter shows no elements
			hashes = append(hashes, uint64(v.Bytes()))
		}
	}
	return hashes, nil
}

func (s stranded) add(c history.Change) error {
	hashes, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
	for _, h := range hashes {
		s[h] = true
	}
	return err
}

// heldBy reports whether the undo of a key would remove something that is stranded.
func (s stranded) heldBy(e *entry) (bool, error) {
	if len(s) == 0 || e.merges {
		return false, nil
	}
	hashes, err := contentOnlyIn(e.now, e.before, int(e.db), []byte(e.key))
	for _, h := range hashes {
		if s[h] {
			return true, nil
		}
	}
	return false, err
}

// reasonToKeep returns why a key may have the only copy of a value, or "".
func reasonToKeep(e *entry, lost stranded, d *descent) (string, error) {
	origin, err := d.originAtRisk(e)
	if err != nil {
		return "", err
	}
	if origin != nil {
		return derivedFrom(origin, "does not get its former value back"), nil
	}
	holds, err := lost.heldBy(e)
	if !holds {
		return "", err
	}
	return "it has the only copy of a moved value, whose former key is a conflict, has another value, or is not selected; " + adviceCopies, nil
}

// onlyCopies returns those of some members that hold the only copy of a moved value, because its former key stays as it is.
// Each has the text of its conflict.
func (u *unit) onlyCopies(pending []*entry, d *descent) (map[*entry]string, error) {
	lost, held := stranded{}, map[*entry]string{}
	for _, c := range u.outside {
		if err := lost.add(c); err != nil {
			return nil, err
		}
	}
	var staying []*entry
	for _, e := range u.members {
		if e.stays || e.mergesInPart() {
			staying = append(staying, e)
		}
	}
	for {
		for _, e := range staying {
			if err := lost.add(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.before, After: e.after}); err != nil {
				return nil, err
			}
			if err := d.follow(e); err != nil {
				return nil, err
			}
		}
		staying = nil
		for _, e := range pending {
			if held[e] != "" {
				continue
			}
			reason, err := reasonToKeep(e, lost, d)
			if err != nil {
				return nil, err
			}
			if reason != "" {
				held[e] = reason
				staying = append(staying, e) // so its own former value is stranded too
			}
		}
		if staying == nil {
			return held, nil
		}
	}
}
