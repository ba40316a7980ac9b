package audit

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/inspect"
	"diskv/kv/internal/keyspace"
)

// Value is one version of a key in a [Change]. It never changes, and keeps its memory or its value file alive. The zero
// value is an absent key.
type Value struct {
	item       keyspace.Item
	files      keyspace.Files
	wallOffset int64 // ms
}

// ValueOf returns the version of a key that an item of a space holds. wallOffset is in ms.
func ValueOf(space *keyspace.Space, it keyspace.Item, wallOffset int64) Value {
	if it == (keyspace.Item{}) {
		return Value{}
	}
	v := Value{item: it, wallOffset: wallOffset}
	if it.Cold() || it.IsSealed() {
		v.files = space.Files()
	}
	return v
}

// ExpiredAt reports whether the key, or each field of a hash, has expired at a date in ms since the Unix epoch.
func (v Value) ExpiredAt(date int64) bool {
	return v.Exists() && hasExpired(v.item, date-v.wallOffset)
}

// Exists reports whether the key was there.
func (v Value) Exists() bool { return v.item != keyspace.Item{} }

// Type returns the type of the value.
func (v Value) Type() keyspace.Type { return v.item.Kind() }

// Bytes returns the size of the value, without loading it.
func (v Value) Bytes() int { return v.item.ValueLen() }

// IsSealed reports whether the value is a list whose middle may be on disk. It may be larger than the memory.
func (v Value) IsSealed() bool { return v.item.IsSealed() }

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

// Memory returns the share of the key in the memory of the store, and the part of that which the setting values-on-disk spares.
func (v Value) Memory() (bytes, spillable int64) {
	if !v.Exists() {
		return 0, 0
	}
	return v.item.Memory(), v.item.Spillable().Spared()
}

// Load returns the key with its value, which it may have to read from disk. The key must exist.
func (v Value) Load() (inspect.Item, error) {
	it, err := v.files.Whole(v.item)
	if err != nil {
		return inspect.Item{}, err
	}
	loaded := inspect.Item{Type: it.Kind(), Key: it.Key(), Changed: it.Changed(), Expiry: it.Expiry()}
	if it.Kind() == keyspace.TypeString {
		loaded.Value = it.Value()
	} else {
		loaded.Collection = inspect.CollectionOf(it, v.files)
	}
	return loaded, nil
}
