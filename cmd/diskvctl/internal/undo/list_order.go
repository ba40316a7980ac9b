package undo

import (
	"bytes"
	"iter"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// The older one of two losses of a list usually has the older jobs, so it returns nearer to the consumers. But a trim at the
// producers' end takes the newest jobs first. Such a loss returns beside its former neighbour, if that returns too.

// place adds the elements of a loss to those of the newer losses. All of them begin at the producers' end.
func (l *lost) place(newer []element, s *loss, part []element) ([]element, error) {
	if len(newer) == 0 || !s.before.Exists() {
		return append(newer, part...), nil
	}
	n, neighbour, err := l.takenFromProducers(s, part)
	if err != nil {
		return nil, err
	}
	at := -1
	if n > 0 && neighbour != nil {
		at = slices.IndexFunc(newer, func(e element) bool { return bytes.Equal(e[0], neighbour[0]) })
	}
	if at < 0 {
		return append(newer, part...), nil
	}
	return append(slices.Insert(newer, at, part[:n]...), part[n:]...), nil
}

// takenFromProducers returns how many elements of a loss were at the producers' end, and the element beside them.
func (l *lost) takenFromProducers(s *loss, part []element) (n int, neighbour element, _ error) {
	d, err := history.Compare(history.Change{Before: s.before})
	if err != nil {
		return 0, nil, err
	}
	n, neighbour = commonStart(d.Before.Elements, s.elements)
	if l.side == Right {
		return n, neighbour, nil
	}
	if n == len(part) { // spares the walk through the list
		return 0, nil, nil
	}
	all := slices.Collect(d.Before.Elements)
	slices.Reverse(all)
	n, neighbour = commonStart(slices.Values(all), part)
	return n, neighbour, nil
}

// commonStart returns the number of elements with which both a list and a part begin, and the next one of the list.
func commonStart(list iter.Seq[element], part []element) (n int, next element) {
	for e := range list {
		if n == len(part) || !bytes.Equal(e[0], part[n][0]) {
			return n, e
		}
		n++
	}
	return n, nil
}

// turn reverses elements between the order of the list and the one that begins at the producers' end.
func (l *lost) turn(t kv.Type, elements []element) {
	if t == kv.TypeList && l.side == Left {
		slices.Reverse(elements)
	}
}

// checkedLosses bounds the work of overtakes, which walks the whole list for each loss.
const checkedLosses = 16

// overtakes reports whether one of the newest losses that return has left older elements in the list.
func (l *lost) overtakes() (bool, error) {
	for i := range l.losses[:min(len(l.losses), checkedLosses)] {
		s := &l.losses[i]
		if !slices.Contains(l.writes, s.at.Slot) {
			continue
		}
		if !s.before.Exists() { // it has taken all that the earlier losses had left
			return false, nil
		}
		d, err := history.Compare(history.Change{Before: s.before})
		if err != nil {
			return false, err
		}
		list := d.Before.Elements
		if l.side == Right {
			all := slices.Collect(list)
			list = slices.Values(all[len(all)-len(s.elements):])
		}
		if !beginsWith(list, s.elements) {
			return true, nil
		}
	}
	return false, nil
}

// beginsWith reports whether the first elements of a list are those of a part, in any order.
func beginsWith(list iter.Seq[element], part []element) bool {
	var sum uint64
	for _, e := range part {
		sum += contentOf(e)
	}
	n := 0
	for e := range list {
		if n == len(part) {
			break
		}
		sum -= contentOf(e)
		n++
	}
	return sum == 0
}

// observeTrim records a change if it is an LTRIM outside the selection.
func (l *lost) observeTrim(v *visit, at moment) {
	if v.selected || !hasName(v.Args(), "LTRIM") {
		return
	}
	l.trims = append(l.trims, &event{at, v.described()})
	l.trims = l.trims[max(len(l.trims)-checkedLosses, 0):]
}

// laterTrim returns a trim outside the selection whose elements no undo has returned, or nil.
func (l *lost) laterTrim(st *standing) *Write {
	for _, trim := range slices.Backward(l.trims) {
		merges := func(s *step) bool { return s.isMerge() && s.undo.Lists(undomark.Merge, trim.Slot) }
		if st.holds(trim.moment) && !slices.ContainsFunc(st.steps, merges) {
			return trim.Write
		}
	}
	return nil
}
