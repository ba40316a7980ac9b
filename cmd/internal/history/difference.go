package history

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"time"

	"diskv/internal/data/datatype"
	"diskv/kv"
)

// Difference has the loaded values of a change.
type Difference struct {
	Before, After Side
	Edited        bool // both are collections of one type
	// Sealed means that the elements of a side may exceed the memory. They are read during each iteration, so ask Err after it.
	Sealed bool
}

// Err returns the error that has ended an iteration of the elements early.
func (d *Difference) Err() error {
	for _, side := range []*Side{&d.Before, &d.After} {
		if side.collection != nil && side.collection.Err() != nil {
			return fmt.Errorf("read the middle of a list: %w", side.collection.Err())
		}
	}
	return nil
}

// Side is one version of a key.
type Side struct {
	String []byte
	// Elements yields the words of each element of a collection that the other version lacks. A field that expires
	// has the further words "until" and its date. A Bloom filter has no elements that a person could read.
	Elements iter.Seq[[][]byte]
	// Length is the number of the elements, if the difference is sealed and this version is a list.
	Length int

	collection *kv.Collection
}

func sideOf(it *kv.ImageItem, wallOffset int64) Side {
	side := Side{String: it.Value, Elements: elementsOf(it, wallOffset), collection: it.Collection}
	if it.Collection != nil && it.Type == datatype.List {
		side.Length = it.Collection.ListLen()
	}
	return side
}

func (s *Side) isSealed() bool { return s.collection != nil && s.collection.IsSealed() }

// Compare loads the values of a change.
func Compare(c Change) (d Difference, _ error) {
	before, err := load(c.Before, c)
	if err != nil {
		return d, err
	}
	after, err := load(c.After, c)
	if err != nil {
		return d, err
	}
	edited := before.Collection != nil && after.Collection != nil && before.Type == after.Type
	if edited {
		d.Edited = true
		before.Collection, after.Collection = before.Collection.Narrow(after.Collection)
	}
	d.Before = sideOf(&before, c.Before.WallOffset())
	d.After = sideOf(&after, c.After.WallOffset())
	d.Sealed = d.Before.isSealed() || d.After.isSealed()
	switch {
	case !edited, d.Before.isSealed() && d.After.isSealed(): // no memory could match the elements of two such lists
	case d.Before.isSealed():
		cancelCommon(&d.After, &d.Before)
	case d.After.isSealed():
		cancelCommon(&d.Before, &d.After)
	default:
		d.keepDistinct(before.Type)
	}
	return d, d.Err()
}

// keepDistinct removes the elements that both sides have, unless only the order of a list has changed.
func (d *Difference) keepDistinct(t kv.Type) {
	removed, added := without(d.Before.Elements, d.After.Elements), without(d.After.Elements, d.Before.Elements)
	if reordered := t == datatype.List && len(removed)+len(added) == 0; !reordered {
		d.Before.Elements, d.After.Elements = slices.Values(removed), slices.Values(added)
	}
}

// cancelCommon removes the elements that both a short list and a sealed one have. It holds only those of the short one in memory.
func cancelCommon(short, sealed *Side) {
	if short.Length == 0 {
		return
	}
	unmatched, common := countsOf(short.Elements), map[string]int{}
	for e := range sealed.Elements {
		if id := identity(e); unmatched[id] > 0 {
			unmatched[id]--
			common[id]++
			short.Length--
			sealed.Length--
		}
	}
	short.Elements = skipping(short.Elements, common)
	sealed.Elements = skipping(sealed.Elements, common)
}

func load(v kv.Value, c Change) (kv.ImageItem, error) {
	if !v.Exists() {
		return kv.ImageItem{}, nil
	}
	it, err := v.Load()
	if err != nil {
		return it, fmt.Errorf("read a value of %.200q in database %d: %w", c.Key, c.DB, err)
	}
	return it, nil
}

func elementsOf(it *kv.ImageItem, wallOffset int64) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		if it.Collection == nil || it.Type == datatype.Bloom {
			return
		}
		dates := map[string]int64{}
		for field, date := range it.Collection.ExpiryDates(wallOffset) {
			dates[string(field)] = date
		}
		for element := range it.Collection.Elements() {
			if date, expires := dates[string(element[0])]; expires {
				element = append(slices.Clip(element), []byte("until"), time.UnixMilli(date).UTC().AppendFormat(nil, TimeLayout))
			}
			if !yield(element) {
				return
			}
		}
	}
}

// without returns the elements that remain if each of the others cancels an equal one.
func without(elements, others iter.Seq[[][]byte]) [][][]byte {
	return slices.Collect(skipping(elements, countsOf(others)))
}

// countsOf counts elements by their identity.
func countsOf(elements iter.Seq[[][]byte]) map[string]int {
	counts := map[string]int{}
	for e := range elements {
		counts[identity(e)]++
	}
	return counts
}

// skipping yields elements, but leaves out each identity as often as some counts say.
func skipping(elements iter.Seq[[][]byte], counts map[string]int) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		skipped := map[string]int{}
		for e := range elements {
			if id := identity(e); skipped[id] < counts[id] {
				skipped[id]++
			} else if !yield(e) {
				return
			}
		}
	}
}

func identity(element [][]byte) string {
	var id []byte
	for _, word := range element {
		id = append(binary.AppendUvarint(id, uint64(len(word))), word...)
	}
	return string(id)
}
