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
}

// Side is one version of a key.
type Side struct {
	String []byte
	// Elements yields the words of each element of a collection that the other version lacks. A field that expires
	// has the further words "until" and its date. A Bloom filter has no elements that a person could read.
	Elements iter.Seq[[][]byte]
}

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
	d.Before = Side{before.Value, elementsOf(&before, c.Before.WallOffset())}
	d.After = Side{after.Value, elementsOf(&after, c.After.WallOffset())}
	if !edited {
		return d, nil
	}
	removed, added := without(d.Before.Elements, d.After.Elements), without(d.After.Elements, d.Before.Elements)
	if reordered := before.Type == datatype.List && len(removed)+len(added) == 0; !reordered {
		d.Before.Elements, d.After.Elements = slices.Values(removed), slices.Values(added)
	}
	return d, nil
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
func without(elements, others iter.Seq[[][]byte]) (rest [][][]byte) {
	counts := map[string]int{}
	for e := range others {
		counts[identity(e)]++
	}
	for e := range elements {
		if id := identity(e); counts[id] > 0 {
			counts[id]--
		} else {
			rest = append(rest, e)
		}
	}
	return rest
}

func identity(element [][]byte) string {
	var id []byte
	for _, word := range element {
		id = append(binary.AppendUvarint(id, uint64(len(word))), word...)
	}
	return string(id)
}
