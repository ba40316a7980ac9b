package keyspace

import (
	"encoding/binary"

	"diskv/internal/data/datatype"
	"diskv/internal/data/piece"
	"diskv/internal/data/seq"
	"diskv/internal/state/cold"
)

// An item is cold if a stub has taken the place of its value (package cold). The stub has all that expiry, eviction, the
// journal and the digest need, so they read nothing. [Item.Flat] and [Item.Large] panic on a cold or sealed item, so that
// tests find each reader that forgets to load.
//
//	0   file     u32
//	4   offset   u32
//	8   length   u32: the result of ValueLen
//	12  sum      u32: CRC-32C of the value
//	16  digest   u32: the checksum of key and value in the digest of a change
//	20  large    u8: 1 if the loaded item has a tree
const (
	// StubBytes is the size of a stub, in memory and in a snapshot.
	StubBytes = 21

	stubOffset, stubLength, stubSum, stubDigest, stubLarge = 4, 8, 12, 16, 20

	coldKind = datatype.Limit // a bit in the kind of the piece
)

const errNotWhole = "kv: a cold value was not loaded, or a sealed list was taken for a plain one"

// Stub is an encoded stub.
type Stub [StubBytes]byte

// Ref returns the place of the value.
func (s *Stub) Ref() cold.Ref {
	le := binary.LittleEndian
	return cold.Ref{File: le.Uint32(s[:]), Offset: le.Uint32(s[stubOffset:]), Length: le.Uint32(s[stubLength:]), Sum: le.Uint32(s[stubSum:])}
}

// Valid reports whether the stub can belong to a value of a type.
func (s *Stub) Valid(kind Type) bool {
	n, large := s.Ref().Length, s[stubLarge]
	if n < cold.MinValue || n > cold.MaxValue || large > 1 {
		return false
	}
	if kind == TypeString {
		return (n > MaxFlat) == (large == 1)
	}
	return kind.String() != "" && (large == 1 || n <= seq.PackedHead+seq.LeafBytes)
}

// NewCold returns a cold item with a copy of key.
func NewCold(kind Type, key []byte, s *Stub, expiry int64) Item {
	p := piece.New(uint8(kind)|coldKind, key, StubBytes, expiry)
	copy(p.Value(), s[:])
	return Item{p}
}

// Cold reports whether the item has a stub in place of its value.
func (it Item) Cold() bool { return it.Piece.Kind() > coldKind }

// Stub returns the stub of a cold item, which the caller must not change.
func (it Item) Stub() *Stub { return (*Stub)(it.Piece.Value()) }

// stubOf returns a stub that has only a place.
func stubOf(ref cold.Ref) (s Stub) {
	le := binary.LittleEndian
	le.PutUint32(s[:], ref.File)
	le.PutUint32(s[stubOffset:], ref.Offset)
	le.PutUint32(s[stubLength:], ref.Length)
	le.PutUint32(s[stubSum:], ref.Sum)
	return s
}

// StubAt returns the stub for the item's value at a place. The item may be cold.
func (it Item) StubAt(ref cold.Ref) Stub {
	s := stubOf(ref)
	binary.LittleEndian.PutUint32(s[stubDigest:], uint32(it.checksum()))
	if it.IsLarge() {
		s[stubLarge] = 1
	}
	return s
}

// WithStub returns a stored item as a cold one, without its access bytes.
func (it Item) WithStub(s *Stub) Item {
	return NewCold(it.Kind(), it.Key(), s, it.Expiry()).ChangedAt(it.Changed())
}

// IsLarge reports whether the value has a tree when it is in memory.
func (it Item) IsLarge() bool {
	if it.Cold() {
		return it.Stub()[stubLarge] != 0
	}
	return it.Piece.Tree() != nil
}

// FlatLen returns the length that [Item.Flat] has when the value is in memory.
func (it Item) FlatLen() int {
	if it.IsLarge() {
		return 0
	}
	return it.ValueLen()
}

// MaySpill reports whether the item may be cold at some member. Hashes with dates may not, because expiry reads them.
// Of a sealed list only the blocks may spill.
func (it Item) MaySpill() bool { return it.maySpillAt(it.ValueLen()) }

func (it Item) maySpillAt(length int) bool {
	return cold.MinValue <= length && length <= cold.MaxValue && !it.HasDates() && !it.IsSealed()
}

// AppendValue appends the value as a value file has it, in [Item.ValueLen] bytes that are equal on all members. A string has
// its bytes. A collection has:
//
//	form u8, count u8 (0 unless it is small), its entries
func (it Item) AppendValue(dst []byte) []byte {
	entries := it.Large()
	switch {
	case entries == nil:
		return append(dst, it.Flat()...)
	case it.Kind() == TypeString:
		return it.AppendRange(dst, 0, it.ValueLen())
	}
	count := len(dst) + 1
	dst = entries.Pack(dst)
	if !entries.Small() {
		dst[count] = 0
	}
	return dst
}

// WithValue returns a cold item as a restore would give it, without its access bytes. It copies the result of
// [Item.AppendValue], and trusts it.
func (it Item) WithValue(value []byte) Item {
	if !it.IsLarge() {
		flat := piece.New(uint8(it.Kind()), it.Key(), len(value), it.Expiry())
		copy(flat.Value(), value)
		return Item{flat}.ChangedAt(it.Changed())
	}
	if it.Kind() == TypeString {
		return NewItem(it.Kind(), it.Key(), value, it.Expiry()).ChangedAt(it.Changed())
	}
	entries := seq.FromEncoded(value[0], value[seq.PackedHead:])
	return NewLarge(it.Kind(), it.Key(), &entries, it.Expiry()).ChangedAt(it.Changed())
}

// Spillable sums up the values that may spill.
type Spillable struct {
	Values, Bytes int64 // the same on all members
	Cold          int64 // the bytes of those that have stubs here

	Blocks, BlockBytes int64 // the part of Values and Bytes that is in sealed lists
}

// A value that may spill counts a stub and this share of its length toward the data limit, wherever it is. So the account follows
// from the state alone, and leaves some memory for values. The numbers belong to the log format.
const (
	StubMemory    = 24
	residentShare = 64
	// A block counts less, because only its list's pops read it, and only once.
	residentShareOfBlocks = 256
)

// Spared returns the bytes that do not count toward the data limit while values may spill.
func (s Spillable) Spared() int64 {
	return s.SparedByKeys() + s.BlockBytes - s.BlockBytes/residentShareOfBlocks - StubMemory*s.Blocks
}

// SparedByKeys is Spared without the blocks.
func (s Spillable) SparedByKeys() int64 {
	bytes := s.Bytes - s.BlockBytes
	return bytes - bytes/residentShare - StubMemory*(s.Values-s.Blocks)
}

// InFiles estimates the bytes that the present stubs save, if each has some size.
func (s Spillable) InFiles(stub int64) int64 {
	if s.Values == 0 {
		return 0
	}
	return s.Cold - stub*(s.Cold/(s.Bytes/s.Values))
}

// Add adds other values.
func (s *Spillable) Add(more Spillable) {
	s.Values += more.Values
	s.Bytes += more.Bytes
	s.Cold += more.Cold
	s.Blocks += more.Blocks
	s.BlockBytes += more.BlockBytes
}

// Subtract is the inverse of Add.
func (s *Spillable) Subtract(less Spillable) { s.Add(less.times(-1)) }

func (s Spillable) times(n int64) Spillable {
	return Spillable{n * s.Values, n * s.Bytes, n * s.Cold, n * s.Blocks, n * s.BlockBytes}
}

// Spillable returns the share of an item in the sums.
func (it Item) Spillable() (s Spillable) {
	if it.IsSealed() {
		l := it.Sealed()
		return Spillable{Values: int64(l.Blocks), Bytes: int64(l.Bytes), Cold: int64(l.Cold), Blocks: int64(l.Blocks), BlockBytes: int64(l.Bytes)}
	}
	n := it.ValueLen()
	if it.maySpillAt(n) {
		s = Spillable{Values: 1, Bytes: int64(n)}
	}
	if it.Cold() {
		s.Cold = int64(n)
	}
	return s
}

// Recount updates the sizes of a shard and of the space, after an item has replaced another one there. Either may be the zero item.
func (s *Space) Recount(d *ShardData, old, it Item) {
	if old != (Item{}) {
		s.weigh(d, old, -1)
	}
	if it != (Item{}) {
		s.weigh(d, it, 1)
	}
}

// weigh adds an item to the sizes, or with the sign -1 takes it out.
func (s *Space) weigh(d *ShardData, it Item, sign int64) {
	n := it.ValueLen()
	size := sign * int64(len(it.Key())+n+EntryOverhead)
	d.Bytes += size
	s.Bytes += size
	if it.isWhole() && !it.maySpillAt(n) {
		return
	}
	share := it.Spillable().times(sign)
	d.Spillable.Add(share)
	s.Spillable.Add(share)
}

// Discount takes a whole shard out of the sizes of the space.
func (s *Space) Discount(d *ShardData) {
	s.Bytes -= d.Bytes
	s.Spillable.Subtract(d.Spillable)
}

// Exchange replaces an item of a mutable shard by an equal one whose value is elsewhere. The state stays the same.
func (s *Space) Exchange(d *ShardData, it Item) {
	old, _ := d.SetItem(it)
	copy(it.Piece.Access(), old.Piece.Access())
	if it.Expiry() != 0 && d.Deadlines != nil {
		d.Deadlines.ReplaceOrInsert(it.Deadline())
	}
	s.Recount(d, old, it)
}
