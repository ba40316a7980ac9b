package kv

import (
	"iter"
	"math/bits"
	"slices"

	"diskv/internal/seq"
)

// Work on collections. It must not depend on the shape of a tree, which differs between
// members.
const (
	workSeek  = 1 << 10 // to reach an entry by its key or index
	workEdit  = 2 << 10 // to copy a leaf and the path to it
	workStep  = 32      // to pass an entry
	workEntry = 128     // to gather an entry in a slice, or to add it to a leaf
	workOrder = 768     // to sort an entry among others
)

// collection is a command's draft of a hash, list, set, sorted set or stream. Each type
// gives its own meaning to the entries. The state changes only with save, so a command may
// fail at any point before it.
//
// The methods spend their work, and do it even if that overdraws the budget. So a draft is
// always consistent. Only iterations end early. Every other loop must ask [call.going].
type collection struct {
	c       *call
	key     []byte
	kind    Type
	expiry  int64
	existed bool
	changed bool
	entries seq.Seq
}

// collection returns the value of a key. It is empty for an absent key and after WRONGTYPE.
func (c *call) collection(key []byte, kind Type) collection {
	if it, ok := c.typed(key, kind); ok {
		return c.collectionOf(it)
	}
	return collection{c: c, key: key, kind: kind}
}

// collectionAmong is collection for any of several types. An absent key has the first one.
func (c *call) collectionAmong(key []byte, kinds ...Type) collection {
	if it, ok := c.get(key); ok && slices.Contains(kinds, it.kind()) {
		return c.collectionOf(it)
	} else if ok {
		c.wrongType = true
	}
	return collection{c: c, key: key, kind: kinds[0]}
}

// collectionOf returns the value of an item that is no string.
func (c *call) collectionOf(it item) collection {
	return collection{c: c, key: it.key(), kind: it.kind(), expiry: it.expiry(), existed: true, entries: it.entries()}
}

// replacement returns an empty value. Saving it replaces any value and expiry of the key.
func (c *call) replacement(key []byte, kind Type) collection {
	return collection{c: c, key: key, kind: kind, changed: true}
}

// going reports whether the command may continue; see [call.spend].
func (c *call) going() bool { return c.spend(0) }

func (v *collection) len() int { return v.entries.Len() }

// scaled returns the work of a seek or an edit in this value. From 65,536 entries on, each
// doubling adds a quarter, because more of a path lies outside the processor's cache.
func (v *collection) scaled(work int) int {
	n := v.len() >> 16
	if v.kind == TypeStream {
		n /= 8 // its commands visit rows in their order
	}
	return work + work/4*bits.Len(uint(n))
}

// stepWork returns the work to pass an entry. Fewer long ones share a leaf, and each leaf
// costs cache misses.
func stepWork(e seq.Entry) int { return workStep * (1 + min((len(e.Key)+len(e.Value))/192, 3)) }

func (v *collection) at(i int) seq.Entry {
	v.c.spend(v.scaled(workSeek))
	return v.entries.At(i)
}

// search is [seq.Seq.Search].
func (v *collection) search(key []byte) (index int, value []byte, found bool) {
	v.c.spend(v.scaled(workSeek) + len(key))
	return v.entries.Search(key)
}

// forward is [seq.Seq.Forward]. It does not see changes during the iteration.
func (v *collection) forward(from, to int) iter.Seq2[int, seq.Entry] { return v.walk(from, to, false) }

// walk is forward, or its reverse.
func (v *collection) walk(from, to int, reverse bool) iter.Seq2[int, seq.Entry] {
	return func(yield func(int, seq.Entry) bool) {
		v.c.spend(v.scaled(workSeek))
		paid := func(i int, e seq.Entry) bool { return v.c.spend(stepWork(e)) && yield(i, e) }
		if entries := v.entries; reverse {
			entries.Backward(from, to)(paid)
		} else {
			entries.Forward(from, to)(paid)
		}
	}
}

// splice is [seq.Seq.Splice]. One call with many entries costs far less than many calls.
// The caller must bound their bytes: they are arguments, or it has spent work for them.
func (v *collection) splice(from, to int, add ...seq.Entry) {
	if from == to && len(add) == 0 {
		return
	}
	c, work := v.c, v.scaled(workEdit)
	for _, e := range add {
		c.noteEntry(e, from)
		work += workEntry + e.Size()
	}
	c.spend(work)
	v.entries, v.changed = v.entries.Splice(from, to, add...), true
}

// noteEntry checks the size of a new entry, and adds it to the effects of the command.
func (c *call) noteEntry(e seq.Entry, position int) {
	if e.Size() > min(c.maxValue+MaxKey, maxEntry) {
		c.budget.abandon(errValueTooLarge)
	}
	if c.logged {
		c.s.noteEffect(witness(e.Key, e.Value) ^ uint64(position)<<32)
	}
}

// save stores the draft if it has changed, and publishes the events. An empty draft removes
// its key.
func (v *collection) save(events ...string) {
	c, work := v.c, workAgain+len(v.key)
	if v.entries.Small() {
		work += v.entries.Bytes() // to pack it
	}
	if !v.changed || !c.spend(work) {
		return
	}
	if v.len() > 0 {
		c.put(newCollection(v.kind, v.key, v.entries, v.expiry))
	}
	if v.len() > 0 || v.existed {
		for _, event := range events {
			c.notify(typeEvents[v.kind], event, v.key)
		}
	}
	if v.len() == 0 {
		c.del(v.key)
	}
	v.changed, v.existed = false, v.len() > 0
}

// lengthOf returns the command that counts the entries of a type, such as HLEN key.
func lengthOf(kind Type) func(*call) {
	return func(c *call) {
		if !c.checking() {
			v := c.collection(c.args[1], kind)
			c.number(v.len())
		}
	}
}

// indexRange converts an inclusive range of a command to a range of n entries. Negative
// indexes count from the end.
func indexRange(start, stop int64, n int) (from, to int) {
	if start < 0 {
		start = max(start+int64(n), 0)
	}
	if stop < 0 {
		stop += int64(n)
	}
	if stop = min(stop, int64(n)-1); start > stop {
		return 0, 0
	}
	return int(start), int(stop) + 1
}
