package value

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Hashes, sets and sorted sets go to replicas as the elements that have come, changed or gone. Two large
// values share all leaves that the command has left alone, so the comparison skips those. Without that, each
// HSET would cost the size of its hash.

// Element is a field of a hash, or a member of a set or of a sorted set.
type Element struct {
	Name   []byte
	Value  []byte // of a field, or the encoded score
	Expiry int64  // of a field
}

// Named reads a value whose elements have distinct names. An absent key has no entries.
type Named interface {
	Entries() *seq.Seq
	// End returns the number of the first entries, among which each element occurs once.
	End() int
	// Element decodes an entry before the end.
	Element(seq.Entry) Element
	// Derived reports a changed entry of a large value that only repeats another one.
	Derived(seq.Difference) bool
	// Put returns a batch with the words that set a further element.
	Put(effect.Batch, Element) effect.Batch
}

// Edit gathers the commands for the changed elements of a key.
type Edit struct {
	*effect.Change
	From, To Named

	Puts    effect.Batch
	Dates   []Element // whose expiry has changed
	Removed [][]byte
}

// NewEdit begins the comparison of two values, and pays for it. put is the command that sets elements.
func NewEdit(c *effect.Change, put string, from, to Named) Edit {
	if !c.Creates() {
		c.PayComparison()
	}
	return Edit{Change: c, From: from, To: to, Puts: c.Batch(put)}
}

// Compare finds the changes, and records the new and changed elements. It returns false for a large value
// that has become small.
func (e *Edit) Compare() bool {
	switch {
	case draft.Small(e.From.Entries().Form):
		e.compareSmall()
	case draft.Small(e.To.Entries().Form):
		return false
	default:
		e.compareHashed()
	}
	e.Puts.Flush()
	return true
}

// Remove records the removed elements with a command. It comes last, because an empty key would lose its expiry.
func (e *Edit) Remove(name string) {
	removals := e.Batch(name)
	for _, name := range e.Removed {
		removals.Add(name)
	}
	removals.Flush()
}

// Put records an element if it is new or changed.
func (e *Edit) Put(before, after Element, existed bool) {
	if !existed || e.Past(before.Expiry) && before.Expiry != after.Expiry || !bytes.Equal(before.Value, after.Value) {
		before.Expiry = 0 // HSET removes it
		e.Puts = e.To.Put(e.Puts, after)
	}
	if before.Expiry != after.Expiry {
		e.Dates = append(e.Dates, after)
	}
}

// compareHashed finds the changes between two large values.
func (e *Edit) compareHashed() {
	seq.Diff(e.From.Entries(), e.To.Entries(), e.Going, func(d seq.Difference) {
		switch {
		case e.To.Derived(d):
		case d.InNext:
			e.Put(Element{Value: d.Old}, e.To.Element(seq.Entry{Key: d.Key, Value: d.New}), d.InOld)
		default:
			e.Removed = append(e.Removed, e.From.Element(seq.Entry{Key: d.Key, Value: d.Old}).Name)
		}
	})
}

// compareSmall finds the changes from a small value to any other.
func (e *Edit) compareSmall() {
	from, to := e.From.Entries(), e.To.Entries()
	start, oldEnd, nextEnd := 0, e.From.End(), e.To.End()
	if draft.Small(to.Form) {
		start, oldEnd, nextEnd = withoutEqualEnds(from, to)
	}
	e.Pay(effect.NamedWork * (oldEnd - start))
	left := make(map[string]Element, oldEnd-start)
	for _, entry := range from.Forward(start, oldEnd) {
		before := e.From.Element(entry)
		left[string(before.Name)] = before
	}
	for _, entry := range to.Forward(start, nextEnd) {
		if !e.Going(work.Visit) {
			return
		}
		after := e.To.Element(entry)
		before, existed := left[string(after.Name)]
		delete(left, string(after.Name))
		e.Put(before, after, existed)
	}
	for _, entry := range from.Forward(start, oldEnd) {
		name := e.From.Element(entry).Name
		if _, isLeft := left[string(name)]; isLeft {
			e.Removed = append(e.Removed, name)
		}
	}
}

// withoutEqualEnds returns the ranges of two small sequences between their equal beginnings and ends.
func withoutEqualEnds(a, b *seq.Seq) (from, aEnd, bEnd int) {
	same := func(x, y seq.Entry) bool { return bytes.Equal(x.Key, y.Key) && bytes.Equal(x.Value, y.Value) }
	x, y := a.Cursor(0, a.Len()), b.Cursor(0, b.Len())
	for ; x.Valid() && y.Valid() && same(x.Entry, y.Entry); from++ {
		x.Next()
		y.Next()
	}
	rest, equal := min(a.Len(), b.Len())-from, 0
	x, y = a.Cursor(a.Len()-rest, a.Len()), b.Cursor(b.Len()-rest, b.Len())
	for x.Valid() {
		equal++
		if !same(x.Entry, y.Entry) {
			equal = 0
		}
		x.Next()
		y.Next()
	}
	return from, a.Len() - equal, b.Len() - equal
}

// EntriesOf returns the entries of a collection, or none for an absent key.
func EntriesOf(it keyspace.Item) seq.Seq {
	if it == (keyspace.Item{}) {
		return seq.Seq{}
	}
	return it.Entries()
}
