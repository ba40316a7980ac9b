package undo

import (
	"bytes"
	"iter"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// One accident can destroy data in several ways: a script deletes some keys, lets others expire, and overwrites the rest.
// A selection by kind has only one of them. So the plan tells by its effect what each write has destroyed, whatever its command.

// harm is the worst that a write has done to existing data.
type harm uint8

const (
	unexamined harm = iota
	harmless
	overwriting // it has replaced a value or an element, or has changed a deadline; applications do that all day
	removing    // it has removed a key or elements
)

// harm finds out what the write has destroyed, once for each visit.
func (v *visit) harm() harm {
	if v.worst != unexamined {
		return v.worst
	}
	v.worst = harmless
	for c := range v.sample {
		if removes(&c) {
			v.worst = removing
			break
		}
		if v.worst == harmless && overwrites(&c) {
			v.worst = overwriting
		}
	}
	return v.worst
}

func (v *visit) createsKey() bool {
	for c := range v.sample {
		if !c.Before.Exists() {
			return true
		}
	}
	return false
}

// removes reports whether a change has removed a key or elements, other than by a pop.
func removes(c *history.Change) bool {
	switch {
	case !c.Before.Exists() || c.Taken:
		return false
	case !c.After.Exists() || c.Named:
		return true
	case !mergeable(c.Before.Type()):
		return c.Discarded
	case !c.Discarded && c.After.Bytes() >= c.Before.Bytes():
		return false
	}
	edit, err := editOf(c)
	if c.Discarded { // a new collection may have all that the former one had
		return err != nil || edit.vanished || edit.replaced || edit.dropped || len(edit.removed) > 0
	}
	return err != nil || (len(edit.removed) > 0 || edit.dropped) && !edit.gained
}

// overwrites reports whether a change has replaced something in a key that stays, or has changed its deadline.
// An addition that also extends the deadline has not.
func overwrites(c *history.Change) bool {
	if !c.Before.Exists() || !c.After.Exists() || c.Taken {
		return false
	}
	before, after := c.Before.Deadline(), c.After.Deadline()
	if isSooner(after, before) || before != 0 && after == 0 || c.Before.Type() != c.After.Type() {
		return true
	}
	if before != after && c.Before.Bytes() == c.After.Bytes() && onlyRedates(c) {
		return true
	}
	if c.PushedLeft || c.PushedRight || c.After.Type() == kv.TypeStream {
		return false
	}
	addsNothing := c.After.Type() == kv.TypeString || c.After.Type() == kv.TypeHash && c.After.Bytes() <= c.Before.Bytes()
	if before == after && addsNothing { // these are most writes, and a comparison is costly
		return true
	}
	d, err := history.Compare(*c)
	if err != nil || !bytes.Equal(d.Before.String, d.After.String) {
		return true
	}
	for range d.Before.Elements {
		return true
	}
	return false
}

// isSooner reports whether a deadline precedes another one. 0 stands for none.
func isSooner(deadline, other int64) bool { return deadline != 0 && (other == 0 || deadline < other) }

// onlyRedates reports whether a change has kept the value of a key, apart from its deadline and those of its fields.
func onlyRedates(c *history.Change) bool {
	if !c.Before.Exists() || !c.After.Exists() || c.Before.Type() != c.After.Type() {
		return false
	}
	d, err := history.Compare(*c)
	if err != nil || !bytes.Equal(d.Before.String, d.After.String) {
		return false
	}
	sameField := func(a, b element) bool {
		return c.Before.Type() == kv.TypeHash && bytes.Equal(a[0], b[0]) && bytes.Equal(a[1], b[1])
	}
	byName := func(a, b element) int { return bytes.Compare(a[0], b[0]) }
	return slices.EqualFunc(slices.SortedFunc(d.Before.Elements, byName), slices.SortedFunc(d.After.Elements, byName), sameField)
}

// hasFieldDeadlines reports whether a value is a hash with a field that expires. One that cannot be read has none.
func hasFieldDeadlines(v kv.Value) bool {
	if !v.Exists() || v.Type() != kv.TypeHash {
		return false
	}
	item, err := v.Load()
	if err != nil {
		return false
	}
	for range item.Collection.ExpiryDates(0) {
		return true
	}
	return false
}

// changedDeadlines yields each deadline that a change has touched, and whether it has added or shortened that of an existing value.
// The deadline of the key has the empty name, and that of a field has the result of nameOf.
func changedDeadlines(c *history.Change) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		if !c.Before.Exists() {
			return
		}
		before, after := c.Before.Deadline(), deadlineOf(c.After)
		if before != after && !yield("", isSooner(after, before) && !replacesValue(c)) {
			return
		}
		if c.Before.Type() != kv.TypeHash || !hasFieldDeadlines(c.Before) && !hasFieldDeadlines(c.After) {
			return
		}
		d, err := history.Compare(*c)
		if err != nil { // the undo of this key would fail too, and tell why
			return
		}
		present := map[string]element{}
		for field := range d.After.Elements {
			if c.After.Type() == kv.TypeHash && fieldDate(field) != 0 {
				present[string(field[0])] = field
			}
		}
		for field := range d.Before.Elements {
			next := present[string(field[0])]
			if fieldDate(next) == fieldDate(field) {
				continue
			}
			shortened := isSooner(fieldDate(next), fieldDate(field)) && bytes.Equal(next[1], field[1]) && !c.Discarded
			if !yield(nameOf(kv.TypeHash, field), shortened) {
				return
			}
		}
	}
}
