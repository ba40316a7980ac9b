package undo

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// The lost elements of a list return in the order that they had in it. The list before a loss still has the elements of the
// newer losses, unless those were pushed later. So it tells the place of each lost element among them.

// place adds the elements of a loss to those of the newer losses. All of them begin at the producers' end.
func (l *lost) place(newer []element, s *loss, part []element) ([]element, error) {
	if len(newer) == 0 || !s.before.Exists() {
		return append(newer, part...), nil
	}
	item, err := s.before.Load()
	if err != nil {
		return nil, err
	}
	placed := l.placeLike(item.Collection, newer, part)
	return placed, item.Collection.Err()
}

// placeLike is place with the list before the loss.
func (l *lost) placeLike(list *kv.Collection, newer, part []element) []element {
	fromConsumers := list.ListElements(l.side == Right)
	if n, _ := commonStart(fromConsumers, reversed(part)); n == len(part) {
		return append(newer, part...)
	}
	n, neighbour := commonStart(list.ListElements(l.side != Right), part)
	newest, rest := part[:n], part[n:]
	if n > 0 {
		at := slices.IndexFunc(newer, func(e element) bool { return bytes.Equal(e[0], neighbour) })
		if at >= 0 { // spares the walk through the whole list
			newer, newest = slices.Insert(newer, at, newest...), nil
		}
	}
	return interleave(fromConsumers, newer, rest, newest)
}

// interleave orders the elements of a loss among the newer ones, like a list that has both. newest were at its producers' end.
func interleave(fromConsumers iter.Seq[[]byte], newer, part, newest []element) []element {
	endsWith := func(elements []element, e []byte) bool {
		return len(elements) > 0 && bytes.Equal(elements[len(elements)-1][0], e)
	}
	var placed []element // from the consumers' end
	for e := range fromConsumers {
		if len(newer) == 0 || len(part)+len(newest) == 0 {
			break
		}
		switch {
		case endsWith(part, e):
			placed = append(placed, part[len(part)-1])
			part = part[:len(part)-1]
		case endsWith(newer, e):
			placed = append(placed, newer[len(newer)-1])
			newer = newer[:len(newer)-1]
		}
	}
	slices.Reverse(placed)
	return append(newer, slices.Concat(newest, part, placed)...)
}

func reversed(elements []element) []element {
	elements = slices.Clone(elements)
	slices.Reverse(elements)
	return elements
}

// commonStart returns the number of elements with which both a list and a part begin, and the next one of the list.
func commonStart(list iter.Seq[[]byte], part []element) (n int, next []byte) {
	for e := range list {
		if n == len(part) || !bytes.Equal(e, part[n][0]) {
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

// checkedLosses bounds the work of overtakes, which may read a cold list for each loss.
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
		if atEnd, err := s.wasAtEnd(l.side); !atEnd || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// wasAtEnd reports whether the elements of a partial loss were the outermost ones at an end of their list, in any order.
func (s *loss) wasAtEnd(side string) (bool, error) {
	item, err := s.before.Load()
	if err != nil {
		return false, err
	}
	d := history.Difference{Before: history.Side{Elements: slices.Values(s.elements)}}
	if s.sealed != nil {
		d, err = history.Compare(*s.sealed)
	}
	if err != nil {
		return false, err
	}
	var sum uint64
	n := 0
	for e := range d.Before.Elements {
		sum += contentOf(e)
		n++
	}
	for e := range item.Collection.ListElements(side == Right) {
		if n == 0 {
			break
		}
		sum -= contentOf(element{e})
		n--
	}
	return sum == 0, cmp.Or(d.Err(), item.Collection.Err())
}
