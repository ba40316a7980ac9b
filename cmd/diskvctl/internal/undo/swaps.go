package undo

import (
	"context"
	"slices"
)

// After SWAPDB, each key has the only copy of the former value of its namesake. Whichever returned first would overwrite that
// copy, and a conflict on the other one would then leave the value nowhere. So keys that have swapped values share a
// transaction, also across databases, and within a unit that needs many.

// swaps divides some keys into those that must return together: namesakes, and keys with the only holder of their former content.
func swaps(entries []*entry) ([][]*entry, error) {
	sets := make(map[*entry]*unit, len(entries))
	names, holders := map[string]*entry{}, map[uint64]*entry{}
	join := func(a, b *entry) {
		if x, y := sets[a].root(), sets[b].root(); x != y {
			y.parent = x
		}
	}
	for _, e := range entries {
		sets[e] = new(unit)
		if namesake := names[e.key]; namesake != nil {
			join(namesake, e)
		}
		names[e.key] = e
		held, err := contentOnlyIn(e.now, e.before, int(e.db), []byte(e.key))
		if err != nil {
			return nil, err
		}
		for _, h := range held {
			if other, known := holders[h]; known && other != e {
				holders[h] = nil
			} else {
				holders[h] = e
			}
		}
	}
	for _, e := range entries {
		needed, err := contentOnlyIn(e.before, e.now, int(e.db), []byte(e.key))
		if err != nil {
			return nil, err
		}
		for _, h := range needed {
			if holder := holders[h]; holder != nil {
				join(holder, e)
			}
		}
	}
	var roots []*unit
	for _, e := range entries {
		root := sets[e].root()
		if root.members == nil {
			roots = append(roots, root)
		}
		root.members = append(root.members, e)
	}
	parts := make([][]*entry, len(roots))
	for i, root := range roots {
		parts[i] = root.members
	}
	return parts, nil
}

// writeSwaps writes the keys that hold moved values. Their guards also watch some later keys.
func (w *writer) writeSwaps(ctx context.Context, entries, later []*entry) error {
	all, err := swaps(entries)
	if err != nil {
		return err
	}
	var small [][]*entry
	var single []*entry
	for _, part := range all {
		switch {
		case len(part) == 1 || !w.fitsTransaction(part):
			single = append(single, part...)
		case slices.ContainsFunc(part, w.isSolo):
			err = w.writeJoint(ctx, part)
		default:
			small = append(small, part)
		}
		if err != nil {
			return err
		}
	}
	q := batcher{sharded: w.view.sharded(), keys: w.keys, command: (*entry).command}
	if err := w.sendBatches(ctx, q, q.pack(slices.Values(small)), later); err != nil {
		return err
	}
	return w.writeStage(ctx, single, later)
}

func spansDatabases(entries []*entry) bool {
	return slices.ContainsFunc(entries, func(e *entry) bool { return e.db != entries[0].db })
}
