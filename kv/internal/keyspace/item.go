package keyspace

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/piece"
	"diskv/internal/data/seq"
	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/paged"
)

// MaxKey is the largest size of a key in bytes. It bounds the data besides
// values: index entries, scan positions, records. Every replica must use the
// same number. It can only grow, with a new format.
const MaxKey = 64 << 10

// Degree is the degree of most trees: a node has up to 63 items. Larger nodes
// cost more per insertion and per copy after an image, smaller ones more per
// look-up.
const Degree = 32

// Item is a key with its value. An item that an image may share never changes. A new item replaces it, and only
// [Space.Editor] and [Space.Successor] may reuse the memory of the old one. The zero item reads as an empty string without an expiry.
//
// APPEND is no exception. It may write after the value of the item that it replaces. Only
// the newest item of a key can reach that memory, and no two keys share it.
type Item struct{ Piece piece.Piece }

// NewItem copies key and value.
func NewItem(kind Type, key, value []byte, expiry int64) Item {
	if len(value) > MaxFlat {
		return NewLarge(kind, key, paged.Write(new(seq.Seq), 0, value), expiry)
	}
	it := NewItemOf(kind, key, len(value), expiry)
	copy(it.Flat(), value)
	return it
}

// NewItemOf copies key and adds a flat value of n zero bytes. The caller may write the value
// until it stores the item.
func NewItemOf(kind Type, key []byte, n int, expiry int64) Item {
	if n > MaxFlat {
		panic("kv: a long string must have pages")
	}
	return Item{piece.New(uint8(kind), key, n, expiry)}
}

// NewLarge copies key and shares the value.
func NewLarge(kind Type, key []byte, value *seq.Seq, expiry int64) Item {
	return Item{piece.NewTree(uint8(kind), key, value, expiry)}.withFirstDate()
}

// withFirstDate completes a new item with a tree.
func (it Item) withFirstDate() Item {
	if it.HasDates() {
		it.Piece.SetNote(dated.First(it.Large()))
	}
	return it
}

// Successor is [NewCollection] for a collection that the caller stores at once in place of old, which may be
// the zero item. That is cheaper if both are large. A later command may reuse the memory of old.
func (s *Space) Successor(old Item, kind Type, key []byte, entries *seq.Seq, expiry int64) Item {
	if entries.Small() || old.Large() == nil || old.Kind() != kind || !bytes.Equal(old.Key(), key) {
		return NewCollection(kind, key, *entries, expiry)
	}
	spare := &s.Journal.spare
	if s.Editor().Owns(old.Large()) {
		spare.retire(old.Piece)
	}
	it := Item{old.Piece.WithTree(entries, expiry, spare.take())}
	if kind == TypeHash {
		return it.withFirstDate()
	}
	return it
}

// spareItems passes the memory of large items from the command that has replaced them to the next ones that need
// such items. Otherwise the items are a quarter of the garbage of small edits.
type spareItems struct {
	retired []piece.Piece // by the present command, whose undo needs them
	free    []piece.Piece
}

// maxSpareItems covers the collections that a typical script or transaction edits.
const maxSpareItems = 8

func (s *spareItems) retire(p piece.Piece) {
	if len(s.retired) < maxSpareItems && !slices.Contains(s.retired, p) {
		s.retired = append(s.retired, p)
	}
}

// take removes a free item, or returns the zero piece. Each retire comes with a take, which bounds the free items.
func (s *spareItems) take() piece.Piece {
	last := len(s.free) - 1
	if last < 0 {
		return piece.Piece{}
	}
	p := s.free[last]
	s.free[last] = piece.Piece{}
	s.free = s.free[:last]
	return p
}

// recycle frees the retired items after a commit.
func (s *spareItems) recycle() {
	for _, p := range s.retired {
		s.free = append(s.free, p.Recycle())
	}
	s.forget()
}

// forget leaves the retired items as they are.
func (s *spareItems) forget() {
	clear(s.retired)
	s.retired = s.retired[:0]
}

// NewCollection returns an item with a copy of key.
func NewCollection(kind Type, key []byte, entries seq.Seq, expiry int64) Item {
	if !entries.Small() {
		return NewLarge(kind, key, new(entries), expiry)
	}
	it := NewItemOf(kind, key, seq.PackedHead+entries.Bytes(), expiry)
	entries.Pack(it.Flat()[:0])
	return it
}

// NewEncoded is [NewCollection] for count entries that [seq.Entry.Append] has written. It copies them once, and trusts them.
func NewEncoded(kind Type, key []byte, form uint8, encoded []byte, count int, expiry int64) Item {
	entries, small := seq.Borrow(form, encoded, count)
	if !small {
		entries = seq.FromEncoded(form, encoded)
	}
	return NewCollection(kind, key, entries, expiry)
}

// At returns an item for look-ups of a key. It aliases key.
func At(key []byte) Item { return Item{piece.At(key)} }

// Key returns the key, which the caller must not change.
func (it Item) Key() []byte { return it.Piece.Key() }

// Kind returns the type of the value.
func (it Item) Kind() Type {
	kind := it.Piece.Kind()
	if kind == sealedKind {
		return TypeList
	}
	return Type(kind &^ coldKind)
}

// isWhole reports whether the item is neither cold nor sealed.
func (it Item) isWhole() bool { return it.Piece.Kind() < sealedKind }

// Expiry is in ms of log time; 0 means never.
func (it Item) Expiry() int64 { return it.Piece.Expiry() }

// WithExpiry returns the item with another expiry.
func (it Item) WithExpiry(expiry int64) Item { return Item{it.Piece.WithExpiry(expiry)} }

// Changed returns the slot of the group's log at which the item was stored here.
func (it Item) Changed() uint64 { return it.Piece.Slot() }

// ChangedAt returns the item as stored at a slot.
func (it Item) ChangedAt(slot uint64) Item { return Item{it.Piece.Stamp(slot)} }

// Edited reports a string that a command has changed in part. Images lack the mark, so no
// logged command may depend on it.
func (it Item) Edited() bool { return it.Piece.Edited() }

// Large returns the pages of a long string or the entries of a large collection, or nil.
func (it Item) Large() *seq.Seq {
	if !it.isWhole() {
		panic(errNotWhole)
	}
	return it.Piece.Tree()
}

// Flat returns a short string or a packed collection. It is empty for a large value.
func (it Item) Flat() []byte {
	if !it.isWhole() {
		panic(errNotWhole)
	}
	return it.Piece.Value()
}

// Entries returns the value of an item that is no string.
func (it Item) Entries() seq.Seq {
	if large := it.Large(); large != nil {
		return *large
	}
	return seq.Unpack(it.Flat())
}

// Count returns the number of entries, which is 0 for a string. Of a sealed list it counts the elements.
func (it Item) Count() int {
	if it.Kind() == TypeString {
		return 0
	}
	if it.IsSealed() {
		return new(it.Sealed()).Len()
	}
	entries := it.Entries()
	return entries.Len()
}

// ValueLen returns the number of bytes of the value.
func (it Item) ValueLen() int {
	switch large := it.Piece.Tree(); {
	case it.Cold():
		return int(binary.LittleEndian.Uint32(it.Stub()[stubLength:]))
	case large == nil:
		return len(it.Piece.Value())
	case it.IsSealed():
		return seq.PackedHead + new(it.Sealed()).Size()
	case it.Kind() == TypeString:
		return paged.Len(large)
	default:
		return seq.PackedHead + large.Bytes()
	}
}

// Length returns the number of bytes of key and value.
func (it Item) Length() int { return len(it.Key()) + it.ValueLen() }

// Size returns the size of the item in the records of an image.
func (it Item) Size() int64 { return int64(it.Length()) + EntryOverhead }

// Deadline is an entry of the expiry index. It repeats the expiry, which saves a cache miss
// for each comparison.
type Deadline struct {
	At   int64 // ms of log time
	Item Item
}

// Deadline returns the item's entry in the expiry index.
func (it Item) Deadline() Deadline { return Deadline{it.Expiry(), it} }

// Sizes of the entries in an image, which the account of bytes follows.
const (
	EntryOverhead = 25 // bytes of an item besides its key and value
	RemovalBytes  = 10 // bytes of an entry of a removals record
)

// Describe names the item of a database in a message.
func (it Item) Describe(db uint8) string { return it.DescribeAt(release.Current, db) }

// DescribeAt is Describe for the reply of a logged command.
func (it Item) DescribeAt(l release.Level, db uint8) string {
	return quoted.At(l, quoted.Errorf("%v %.200q in database %d", it.Kind(), it.Key(), db))
}

// An item has 4 bytes about its use: the second of its last access in 24 bits, and a
// logarithmic counter of accesses in 8. They precede the key in memory, so a look-up has
// already loaded their cache line.
//
// Members see different reads, so these bytes are no part of the state. No logged command
// learns them. Images never read them, so they may change in place.
const (
	AccessSeconds = 1 << 24 // the time wraps after 194 days
	accessAhead   = 1 << 12 // seconds by which the time of a query may be ahead of log time
	NewFrequency  = 5       // lets a new key outlive unused ones
	MaxFrequency  = 255
)

// SetAccess sets the time, in ms, and the counter.
func (it Item) SetAccess(at, frequency int64) {
	binary.LittleEndian.PutUint32(it.Piece.Access(), uint32(at/1000<<8|frequency))
}

// Touch marks an item as new. now is in ms.
func (it Item) Touch(now int64) { it.SetAccess(now, NewFrequency) }

// Idle returns the seconds since the last access.
func (it Item) Idle(now int64) int64 {
	last := int64(binary.LittleEndian.Uint32(it.Piece.Access()) >> 8)
	return max((now/1000-last+accessAhead)&(AccessSeconds-1)-accessAhead, 0)
}

// Accesses returns the counter at the last access.
func (it Item) Accesses() int64 { return int64(it.Piece.Access()[0]) }
