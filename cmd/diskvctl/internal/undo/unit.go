package undo

import (
	"cmp"
	"hash/maphash"
	"iter"
	"math"
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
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

// requireWholeWrites lets a key return only if the selection has all keys of its writes, and if all keys of its unit return.
func (g *graph) requireWholeWrites(entries []*entry) {
	selected := g.condition(needs.Cut, needs.Partial, because(say("the selection leaves out other keys of its write, and a write is undone whole or not at all: "+
		"widen --key, --prefix or --db, or add --partial, which takes back only a part")))
	selected.fail()
	explain := func(blocker *entry) remark {
		return say("held back by %v, because a write is undone whole or not at all; --partial undoes it alone", blocker)
	}
	for run := range runs(entries) {
		if run[0].unit != nil {
			whole := g.condition(needs.Unit, needs.Partial, explain)
			g.units[run[0].unit] = whole
			for _, e := range run[0].unit.members {
				whole.needsKey(e)
			}
		}
		for _, e := range run {
			if e.isPending() && e.cut {
				selected.guard(e)
			}
			if e.isPending() && e.unit != nil {
				g.units[e.unit].guard(e)
			}
		}
	}
}

// requireCopies lets no key of a run return that has the only copy of a value. It skips a unit whose keys all return whole.
func (g *graph) requireCopies(run []*entry, d *derivations) error {
	u := run[0].unit
	if u == nil || g.compared[u] || !slices.ContainsFunc(run, (*entry).mayDropValues) {
		return nil
	}
	if !g.unitStays(u) && len(u.outside) == 0 && !slices.ContainsFunc(u.members, (*entry).mergesInPart) {
		return nil
	}
	g.compared[u] = true
	if err := g.requireFormerKeys(run); err != nil {
		return err
	}
	return g.requireAncestors(run, d.newDescent())
}

// mayDropValues reports whether the write of a key may remove something.
func (e *entry) mayDropValues() bool { return e.isPending() && !e.onlyAdds() && e.now.Exists() }

// visitDropped visits hashes of what the write of a key removes. The return of fields removes only the values that it replaces.
func (e *entry) visitDropped(visit func(hash uint64)) error {
	if !e.merges {
		return visitContent(e.change(e.now, e.before), allContent, visit)
	}
	for _, field := range e.lost.elements {
		if present := e.fields.present[nameOf(e.lostType, field)]; present != nil {
			visit(maphash.Bytes(contentSeed, present[1]))
		}
	}
	return nil
}

// change returns the change of the key from one version to another.
func (e *entry) change(before, after kv.Value) history.Change {
	return history.Change{DB: int(e.db), Key: []byte(e.key), Before: before, After: after}
}

// requireFormerKeys lets a key lose a moved value only if each former key of that value gets it back.
func (g *graph) requireFormerKeys(run []*entry) error {
	explain := because(say("it has the only copy of a moved value, whose former key is a conflict, has another value, or is not selected; " + adviceCopies))
	returns := map[uint64]condition{} // values with the same former keys share one
	addFormerKey := func(c history.Change, e *entry) error {
		hashes, err := departedContent(c)
		extended := map[condition]condition{}
		for _, hash := range slices.Compact(slices.Sorted(slices.Values(hashes))) {
			earlier, known := returns[hash]
			if _, found := extended[earlier]; !found {
				next := g.condition(needs.OnlyCopy, 0, explain)
				next.needsWholeOrFail(e)
				if known {
					next.needs(earlier.node)
				}
				extended[earlier] = next
			}
			returns[hash] = extended[earlier]
		}
		return err
	}
	for _, c := range run[0].unit.outside {
		if err := addFormerKey(c, nil); err != nil {
			return err
		}
	}
	for _, e := range run[0].unit.members {
		if err := addFormerKey(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.before, After: e.after}, e); err != nil {
			return err
		}
	}
	for _, e := range slices.DeleteFunc(slices.Clone(run), func(e *entry) bool { return !e.mayDropValues() }) {
		guarding := map[condition]bool{}
		err := e.visitDropped(func(hash uint64) {
			if c, moved := returns[hash]; moved && !guarding[c] {
				guarding[c] = true
				c.guard(e)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// needsWholeOrFail is needsWhole for a key of the plan. For nil, it makes the condition fail.
func (c condition) needsWholeOrFail(e *entry) {
	if e == nil {
		c.fail()
	} else {
		c.needsWhole(e)
	}
}

// stranded has hashes of the values and elements that have left keys which will not get them back.
type stranded map[uint64]bool

var contentSeed = maphash.MakeSeed()

// The hashes of a sealed list may exceed the memory, so a sample stands for them. It has both ends, and so has some of whatever
// workers have left of a queue. A search for known hashes keeps nothing, and looks at all elements.
const sampledContent, allContent = 4096, math.MaxInt

// contentOnlyIn returns hashes of the value or the elements that one version of a key has, and another one lacks. Of a sealed list it returns a sample.
func contentOnlyIn(v, other kv.Value, db int, key []byte) (hashes []uint64, _ error) {
	err := visitContent(history.Change{DB: db, Key: key, Before: v, After: other}, sampledContent, func(hash uint64) { hashes = append(hashes, hash) })
	return hashes, err
}

// visitContent visits hashes of the value or the elements that a change removes. Of a sealed list it visits about the given most.
func visitContent(c history.Change, most int, visit func(hash uint64)) error {
	if !c.Before.Exists() {
		return nil
	}
	d, err := history.Compare(c)
	if err != nil {
		return err
	}
	switch c.Before.Type() {
	case kv.TypeString:
		if !c.After.Exists() || c.After.Type() != kv.TypeString || string(d.Before.String) != string(d.After.String) {
			visit(maphash.Bytes(contentSeed, d.Before.String))
		}
	case kv.TypeHash:
		for words := range d.Before.Elements {
			visit(maphash.Bytes(contentSeed, words[1]))
		}
	default:
		n, step := 0, 1
		if d.Sealed {
			step += d.Before.Length / most
		}
		for words := range d.Before.Elements {
			if n%step == 0 || n == d.Before.Length-1 {
				visit(maphash.Bytes(contentSeed, words[len(words)-1]))
			}
			n++
		}
		if n == 0 && !d.Edited { // a Bloom filter shows no elements
			visit(uint64(c.Before.Bytes()))
		}
	}
	return d.Err()
}

// departedContent returns hashes of what has left a key. A member that has only got another score is still there.
func departedContent(c history.Change) (hashes []uint64, _ error) {
	if !c.Before.Exists() || !c.After.Exists() || c.Before.Type() != kv.TypeZSet || c.After.Type() != kv.TypeZSet {
		return contentOnlyIn(c.Before, c.After, c.DB, c.Key)
	}
	edit, err := editOf(&c)
	for _, words := range edit.removed {
		hashes = append(hashes, maphash.Bytes(contentSeed, words[1]))
	}
	return hashes, err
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
	if len(s) == 0 || e.onlyAdds() {
		return false, nil
	}
	held := false
	err := visitContent(e.change(e.now, e.before), allContent, func(hash uint64) { held = held || s[hash] })
	return held, err
}
