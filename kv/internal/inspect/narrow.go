package inspect

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

// Narrow returns two versions of a collection without most of the elements that are equal in both. The results serve only
// for their Elements. It skips the memory that the versions share, so a few edits of a large value take little time.
func (v *Collection) Narrow(next *Collection) (before, after *Collection) {
	if v.Kind == keyspace.TypeList && next.Kind == keyspace.TypeList {
		return v.withoutEqualEnds(next)
	}
	if v.Kind == keyspace.TypeHash && next.Kind == keyspace.TypeHash && v.Entries.Form == dated.Form && next.Entries.Form == dated.Form {
		old, added := dated.Narrow(&v.Entries, &next.Entries)
		return &Collection{Kind: keyspace.TypeHash, Entries: old}, &Collection{Kind: keyspace.TypeHash, Entries: added}
	}
	keyed := v.Kind == keyspace.TypeStream || v.Entries.Form == draft.HashedForm && slices.Contains([]keyspace.Type{keyspace.TypeHash, keyspace.TypeSet, keyspace.TypeZSet}, v.Kind)
	if !keyed || v.Kind != next.Kind || v.Entries.Form != next.Entries.Form {
		return v, next
	}
	var old, added []seq.Entry
	seq.Diff(&v.Entries, &next.Entries, func(int) bool { return true }, func(d seq.Difference) {
		if d.InOld {
			old = append(old, seq.Entry{Key: d.Key, Value: d.Old})
		}
		if d.InNext {
			added = append(added, seq.Entry{Key: d.Key, Value: d.New})
		}
	})
	return v.only(old), next.only(added)
}

// only returns the collection with some of its entries, and with those that explain them.
func (v *Collection) only(entries []seq.Entry) *Collection {
	if v.Kind == keyspace.TypeStream {
		for _, row := range stream.HeadAndGroups(&v.Entries) {
			entries = append(entries, row)
		}
		slices.SortFunc(entries, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
		entries = slices.CompactFunc(entries, func(a, b seq.Entry) bool { return bytes.Equal(a.Key, b.Key) })
	}
	empty := seq.Seq{Form: v.Entries.Form}
	return &Collection{Kind: v.Kind, Entries: empty.Splice(0, 0, entries...)}
}

// withoutEqualEnds narrows two lists. They have no keys, so it drops the nodes that they share, and then their equal ends.
func (v *Collection) withoutEqualEnds(next *Collection) (before, after *Collection) {
	onlyOld, onlyNext := seq.Apart(v.listEntries(), next.listEntries())
	old, added := v.expand(withoutRowsOf(onlyOld, onlyNext)), next.expand(withoutRowsOf(onlyNext, onlyOld))
	for len(old) > 0 && len(added) > 0 && sameElement(old[0], added[0]) {
		old, added = old[1:], added[1:]
	}
	for len(old) > 0 && len(added) > 0 && sameElement(old[len(old)-1], added[len(added)-1]) {
		old, added = old[:len(old)-1], added[:len(added)-1]
	}
	return v.narrowed(old, next), next.narrowed(added, v)
}
