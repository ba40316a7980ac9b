package kv

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Value is one version of a key in a [Change]. It never changes, and keeps its memory or its value file alive. The zero
// value is an absent key.
type Value struct {
	item       keyspace.Item
	files      keyspace.Files
	wallOffset int64 // ms
}

func (s *Store) valueOf(it keyspace.Item) Value {
	if it == (keyspace.Item{}) {
		return Value{}
	}
	v := Value{item: it, wallOffset: s.wallOffset}
	if it.Cold() {
		v.files = s.space.Files()
	}
	return v
}

// Value returns the present version of a key for a tool that has called [Store.Trace]. The key may have expired.
func (s *Store) Value(db int, key []byte) Value {
	it, _ := s.space.DBs[db].Get(shard.Of(key), key)
	return s.valueOf(it)
}

// ExpiredAt reports whether the key, or each field of a hash, has expired at a date in ms since the Unix epoch.
func (v Value) ExpiredAt(date int64) bool {
	return v.Exists() && hasExpired(v.item, date-v.wallOffset)
}

// Exists reports whether the key was there.
func (v Value) Exists() bool { return v.item != keyspace.Item{} }

// Type returns the type of the value.
func (v Value) Type() Type { return v.item.Kind() }

// Bytes returns the size of the value, without loading it.
func (v Value) Bytes() int { return v.item.ValueLen() }

// Deadline returns the date of the key's expiry in ms since the Unix epoch, or 0.
func (v Value) Deadline() int64 {
	if v.item.Expiry() == 0 {
		return 0
	}
	return command.AddSaturated(v.item.Expiry(), v.wallOffset)
}

// Changed returns the slot at which the group stored this version.
func (v Value) Changed() uint64 { return v.item.Changed() }

// WallOffset returns wall time minus log time at the change, in ns.
func (v Value) WallOffset() int64 { return v.wallOffset * nanosPerMilli }

// Memory returns the share of the key in [Store.Memory], and the part of that which the setting values-on-disk spares.
func (v Value) Memory() (bytes, spillable int64) {
	if !v.Exists() {
		return 0, 0
	}
	bytes = int64(v.item.Length()) + keyspace.ItemMemory
	if v.item.Expiry() != 0 {
		bytes += keyspace.DeadlineMemory
	}
	if v.item.HasDates() {
		bytes += keyspace.DeadlineMemory
	}
	return bytes, v.item.Spillable().Spared()
}

// Load returns the key with its value, which it may have to read from disk. The key must exist.
func (v Value) Load() (ImageItem, error) {
	it, err := v.files.Whole(v.item)
	if err != nil {
		return ImageItem{}, err
	}
	loaded := ImageItem{Type: it.Kind(), Key: it.Key(), Changed: it.Changed(), Expiry: it.Expiry()}
	if it.Kind() == TypeString {
		loaded.Value = it.Value()
	} else {
		loaded.Collection = &Collection{it.Kind(), it.Entries()}
	}
	return loaded, nil
}

// Narrow returns two versions of a collection without most of the elements that are equal in both. The results serve only
// for their Elements. It skips the memory that the versions share, so a few edits of a large value take little time.
func (v *Collection) Narrow(next *Collection) (before, after *Collection) {
	if v.kind == TypeList && next.kind == TypeList {
		return v.withoutEqualEnds(next)
	}
	if v.kind == TypeHash && next.kind == TypeHash && v.entries.Form == dated.Form && next.entries.Form == dated.Form {
		old, added := dated.Narrow(&v.entries, &next.entries)
		return &Collection{TypeHash, old}, &Collection{TypeHash, added}
	}
	keyed := v.kind == TypeStream || v.entries.Form == draft.HashedForm && slices.Contains([]Type{TypeHash, TypeSet, TypeZSet}, v.kind)
	if !keyed || v.kind != next.kind || v.entries.Form != next.entries.Form {
		return v, next
	}
	var old, added []seq.Entry
	seq.Diff(&v.entries, &next.entries, func(int) bool { return true }, func(d seq.Difference) {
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
	if v.kind == TypeStream {
		for _, row := range stream.HeadAndGroups(&v.entries) {
			entries = append(entries, row)
		}
		slices.SortFunc(entries, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
		entries = slices.CompactFunc(entries, func(a, b seq.Entry) bool { return bytes.Equal(a.Key, b.Key) })
	}
	empty := seq.Seq{Form: v.entries.Form}
	return &Collection{v.kind, empty.Splice(0, 0, entries...)}
}

// withoutEqualEnds narrows two lists. They have no keys, so it drops the nodes that they share, and then their equal ends.
func (v *Collection) withoutEqualEnds(next *Collection) (before, after *Collection) {
	old, added := seq.Apart(&v.entries, &next.entries)
	for len(old) > 0 && len(added) > 0 && bytes.Equal(old[0].Key, added[0].Key) {
		old, added = old[1:], added[1:]
	}
	for len(old) > 0 && len(added) > 0 && bytes.Equal(old[len(old)-1].Key, added[len(added)-1].Key) {
		old, added = old[:len(old)-1], added[:len(added)-1]
	}
	return v.only(old), next.only(added)
}
