package undo

import "slices"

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
		err := visitContent(e.change(e.before, e.now), allContent, func(needed uint64) {
			if holder := holders[needed]; holder != nil {
				join(holder, e)
			}
		})
		if err != nil {
			return nil, err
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

// partsOf divides the keys of a stage into those that return together.
func (w *writer) partsOf(stage int, entries []*entry) (parts [][]*entry, _ error) {
	if stage != releasing {
		return slices.Collect(slices.Chunk(entries, 1)), nil
	}
	all, err := swaps(entries)
	for _, part := range all {
		if w.fitsTransaction(part) {
			parts = append(parts, part)
		} else {
			parts = slices.AppendSeq(parts, slices.Chunk(part, 1))
		}
	}
	return parts, err
}

func spansDatabases(entries []*entry) bool {
	return slices.ContainsFunc(entries, func(e *entry) bool { return e.db != entries[0].db })
}
