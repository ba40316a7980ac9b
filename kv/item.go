package kv

import (
	"diskv/internal/paged"
	"diskv/internal/piece"
	"diskv/internal/seq"
)

// MaxKey is the largest size of a key in bytes. It bounds the data besides
// values: index entries, scan positions, records. Every replica must use the
// same number. It can only grow, with a new format.
const MaxKey = 64 << 10

// degree is the degree of the trees: a node has up to 63 items. Larger nodes
// cost more per insertion and per copy after an image, smaller ones more per
// look-up.
const degree = 32

// item is a key with its value. An item in the tree never changes, because images share it.
// A new item replaces it. The zero item reads as an empty string without an expiry.
//
// APPEND is no exception. It may write after the value of the item that it replaces. Only
// the newest item of a key can reach that memory, and no two keys share it.
type item struct{ piece piece.Piece }

// newItem copies key and value.
func newItem(kind Type, key, value []byte, expiry int64) item {
	if len(value) > maxFlat {
		return newLarge(kind, key, paged.Write(new(seq.Seq), 0, value), expiry)
	}
	it := newItemOf(kind, key, len(value), expiry)
	copy(it.flat(), value)
	return it
}

// newItemOf copies key and adds a flat value of n zero bytes. The caller may write the value
// until it stores the item.
func newItemOf(kind Type, key []byte, n int, expiry int64) item {
	if n > maxFlat {
		panic("kv: a long string must have pages")
	}
	return item{piece.New(uint8(kind), key, n, expiry)}
}

// newLarge copies key and shares the value.
func newLarge(kind Type, key []byte, value *seq.Seq, expiry int64) item {
	return item{piece.NewTree(uint8(kind), key, value, expiry)}
}

// newCollection returns an item with a copy of key.
func newCollection(kind Type, key []byte, entries seq.Seq, expiry int64) item {
	if !entries.Small() {
		return newLarge(kind, key, new(entries), expiry)
	}
	it := newItemOf(kind, key, seq.PackedHead+entries.Bytes(), expiry)
	entries.Pack(it.flat()[:0])
	return it
}

// at returns an item for look-ups of a key. It aliases key.
func at(key []byte) item { return item{piece.At(key)} }

// at is the function at without an allocation. The item is valid until the next call.
func (db *database) at(key []byte) item { return item{db.probe.At(key)} }

func (it item) key() []byte { return it.piece.Key() }
func (it item) kind() Type  { return Type(it.piece.Kind()) }

// expiry is in ms of log time; 0 means never.
func (it item) expiry() int64 { return it.piece.Expiry() }

func (it item) withExpiry(expiry int64) item { return item{it.piece.WithExpiry(expiry)} }

// changed returns the slot of the group's log at which the item was stored here.
func (it item) changed() uint64 { return it.piece.Slot() }

func (it item) changedAt(slot uint64) item { return item{it.piece.Stamp(slot)} }

// edited reports a string that a command has changed in part. Images lack the mark, so no
// logged command may depend on it.
func (it item) edited() bool { return it.piece.Edited() }

// large returns the pages of a long string or the entries of a large collection, or nil.
func (it item) large() *seq.Seq { return it.piece.Tree() }

// flat returns a short string or a packed collection. It is empty for a large value.
func (it item) flat() []byte { return it.piece.Value() }

// entries returns the value of an item that is no string.
func (it item) entries() seq.Seq {
	if large := it.large(); large != nil {
		return *large
	}
	return seq.Unpack(it.flat())
}

// count returns the number of entries, which is 0 for a string.
func (it item) count() int {
	if it.kind() == TypeString {
		return 0
	}
	entries := it.entries()
	return entries.Len()
}

// valueLen returns the number of bytes of the value.
func (it item) valueLen() int {
	switch large := it.large(); {
	case large == nil:
		return len(it.flat())
	case it.kind() == TypeString:
		return paged.Len(large)
	default:
		return seq.PackedHead + large.Bytes()
	}
}

// length returns the number of bytes of key and value.
func (it item) length() int { return len(it.key()) + it.valueLen() }

// size returns the size of the item in the records of an image.
func (it item) size() int64 { return int64(it.length()) + entryOverhead }

// deadline is an entry of the expiry index. It repeats the expiry, which saves a cache miss
// for each comparison.
type deadline struct {
	at   int64 // ms of log time
	item item
}

func (it item) deadline() deadline { return deadline{it.expiry(), it} }

func compareDeadlines(a, b deadline) int {
	if deadlineLess(a, b) {
		return -1
	}
	if deadlineLess(b, a) {
		return 1
	}
	return 0
}
