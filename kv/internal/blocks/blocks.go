// Package blocks has the form of a *sealed* list, whose middle can lie on disk.
//
// A value spills as a whole, and only up to 1 MiB. So a queue whose workers have stopped would fill the memory. But a queue
// changes only at its ends. A sealed list therefore keeps its ends as plain elements, and packs the elements between them into
// immutable *blocks*. Each block spills like a value of its own, and a pop *opens* the next block when its end is empty.
//
// Invariants:
//  1. The log decides where blocks begin. Repair needs that, because it asks the other members for a block by its name.
//  2. Each member decides alone whether a block is on disk. So no reply, price or digest may depend on the value or the size of a row.
//  3. Blocks come and go only next to the ends. A list without a block is a plain list again.
//
// The entries of a sealed list are in the order of its elements. An element is an entry without a value, as in a plain list.
// An element that is too large to spill stays such an entry, also in the middle. A block is a *row*:
//
//	key    elements u32, length u32, CRC-32C u32, slot u64 at which it was sealed
//	value  the entries of its elements, which have that length and checksum;
//	       or, for a block on disk: file u32, offset u32
package blocks

import (
	"encoding/binary"
	"errors"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/state/cold"
)

// Form is the [seq.Seq.Form] of a sealed list.
const Form = 1

// The sizes in a row. No block is as short as a place.
const keyBytes, placeBytes = 20, 8

// Block is a decoded row.
type Block struct {
	Elements int
	Slot     uint64
	Ref      cold.Ref // with Value, it has no file and no offset
	Value    []byte   // nil: it is on disk
}

// Loader returns the value of a block, or nil if it cannot be read.
type Loader func(Block) []byte

// IsRow reports whether an entry of a sealed list is a block.
func IsRow(e seq.Entry) bool { return len(e.Value) > 0 }

// elementsOf returns the number of elements in an entry.
func elementsOf(e seq.Entry) int {
	if IsRow(e) {
		return int(binary.LittleEndian.Uint32(e.Key))
	}
	return 1
}

// Decode returns the block of a row that has passed [CheckRow]. Its value aliases the row.
func Decode(row seq.Entry) Block {
	le := binary.LittleEndian
	b := Block{Elements: elementsOf(row), Slot: le.Uint64(row.Key[12:])}
	b.Ref.Length = le.Uint32(row.Key[4:])
	b.Ref.Sum = le.Uint32(row.Key[8:])
	if len(row.Value) != placeBytes {
		b.Value = row.Value
		return b
	}
	b.Ref.File = le.Uint32(row.Value)
	b.Ref.Offset = le.Uint32(row.Value[4:])
	return b
}

// Row is the inverse of [Decode].
func (b Block) Row() seq.Entry {
	le := binary.LittleEndian
	key := le.AppendUint32(make([]byte, 0, keyBytes), uint32(b.Elements))
	key = le.AppendUint32(key, b.Ref.Length)
	key = le.AppendUint32(key, b.Ref.Sum)
	key = le.AppendUint64(key, b.Slot)
	if b.Value != nil {
		return seq.Entry{Key: key, Value: b.Value}
	}
	place := le.AppendUint32(nil, b.Ref.File)
	return seq.Entry{Key: key, Value: le.AppendUint32(place, b.Ref.Offset)}
}

// Unpack returns the entries in the value of the block, which they alias.
func (b Block) Unpack(value []byte) []seq.Entry {
	entries, _ := seq.Decode(value, b.Elements) // it has matched its checksum
	return entries
}

// ErrRow is the fault of a row that no list can have.
var ErrRow = errors.New("a block of a list is malformed")

// CheckRow checks a row, and the value of its block unless that is on disk.
func CheckRow(row seq.Entry) error {
	if len(row.Key) != keyBytes {
		return ErrRow
	}
	b := Decode(row)
	length := int(b.Ref.Length)
	if length < cold.MinValue || length > cold.MaxValue || b.Elements == 0 || b.Elements > length/seq.SizeOf(0, 0) {
		return ErrRow
	}
	if b.Value == nil {
		return nil
	}
	entries := b.Unpack(b.Value)
	if len(b.Value) != length || cold.Sum(b.Value) != b.Ref.Sum || len(entries) != b.Elements || slices.ContainsFunc(entries, IsRow) {
		return ErrRow
	}
	return nil
}
