package undo

import (
	"bytes"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// One accident can destroy data in several ways: a script deletes some keys, lets others expire, and overwrites the rest.
// A selection by kind has only one of them, and --include adds the others. It tells them by their effect, whatever their command.

// destroys reports whether the write has removed or replaced existing data, or has changed a deadline.
func (v *visit) destroys() bool {
	for c := range v.sample {
		if removes(&c) || overwrites(&c) {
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
		return err != nil || edit.vanished || edit.replaced || edit.dropped || edit.shrank()
	}
	return err != nil || (edit.shrank() || edit.dropped) && !edit.gained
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
	return d.Err() != nil
}

// isSooner reports whether a deadline precedes another one. 0 stands for none.
func isSooner(deadline, other int64) bool { return deadline != 0 && (other == 0 || deadline < other) }

// onlyRedates reports whether a change has kept the value of a key, apart from its deadline and those of its fields.
func onlyRedates(c *history.Change) bool {
	if !c.Before.Exists() || !c.After.Exists() || c.Before.Type() != c.After.Type() {
		return false
	}
	d, err := history.Compare(*c)
	if err != nil || d.Sealed || !bytes.Equal(d.Before.String, d.After.String) {
		return false
	}
	sameField := func(a, b element) bool {
		return c.Before.Type() == kv.TypeHash && bytes.Equal(a[0], b[0]) && bytes.Equal(a[1], b[1])
	}
	byName := func(a, b element) int { return bytes.Compare(a[0], b[0]) }
	return slices.EqualFunc(slices.SortedFunc(d.Before.Elements, byName), slices.SortedFunc(d.After.Elements, byName), sameField)
}
