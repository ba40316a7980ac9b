package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/anysort"
	"diskv/internal/state/undomark"
)

// A later write of a client makes a key a conflict, unless another undo has taken that write back. That undo may be undone
// in turn. So a key remembers its changes, and an undo among them returns it to its standing from before the write that it lists.

// step is a change of a key, or a series of writes outside the selection.
type step struct {
	moment
	write   *Write   // the first one outside the selection; nil for a selected write, an expiry and an eviction
	writes  int64    // of the series, without those that another key has counted
	reverts []string // the writes that an undo lists
}

// trail has the changes of a key after its first selected write. The groups may come in any order.
type trail []step

// add records a change. foreign means that a client has made it outside the selection.
func (t *trail) add(v *visit, at moment, foreign bool) {
	s := step{moment: at}
	if v.mark.Kind == undomark.Restore {
		s.reverts = v.mark.Writes
	}
	if foreign && !v.counted {
		v.counted = true
		s.writes = 1
	}
	if n := len(*t); foreign && n > 0 && s.reverts == nil {
		if last := &(*t)[n-1]; last.write != nil && last.reverts == nil && last.tenure == at.tenure {
			last.writes += s.writes
			return
		}
	}
	if foreign {
		s.write = v.described()
	}
	*t = append(*t, s)
}

// changesSince has the later writes of clients whose effect a key has.
type changesSince struct {
	first  *Write // nil: none
	writes int64
}

// judge returns the later writes that hold at the end of the trail. first is the first selected write.
func (t trail) judge(first history.Position) (now changesSince) {
	if !slices.ContainsFunc(t, func(s step) bool { return s.write != nil }) {
		return now
	}
	anysort.Stable(t, func(a, b step) int { return a.compare(b.moment) })
	type past struct {
		changesSince
		order int
	}
	before := map[string]past{first.String(): {}}
	for i, s := range t {
		if _, known := before[s.String()]; !known {
			before[s.String()] = past{now, i + 1}
		}
		reached := past{order: i + 1}
		if len(s.reverts) > len(before) { // the mark of a large unit
			for write, p := range before {
				if _, listed := slices.BinarySearch(s.reverts, write); listed && p.order < reached.order {
					reached = p
				}
			}
		} else {
			for _, write := range s.reverts {
				if p, known := before[write]; known && p.order < reached.order {
					reached = p
				}
			}
		}
		switch {
		case reached.order <= i:
			now = reached.changesSince
		case now.first == nil:
			now = changesSince{s.write, s.writes}
		default:
			now.writes += s.writes
		}
	}
	return now
}
