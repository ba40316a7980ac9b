package cold

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"diskv/internal/record"
	"diskv/internal/wire"
)

// Table has the files of a state by their numbers. Views share it, so a change replaces it by a copy.
type Table map[uint32]File

// Numbers returns the numbers in ascending order.
func (t Table) Numbers() []uint32 { return slices.Sorted(maps.Keys(t)) }

// RecordKind is the kind of the record that names the files of a snapshot. It is the second record, if there are any:
//
//	head  kind, count: see package record
//	count times, by ascending numbers: number u32 (not 0), id 16 bytes, size u64
const RecordKind = 36

// Listed is an entry of that record.
type Listed struct {
	Number uint32
	FileInfo
}

// AppendRecord appends the record of the table.
func (t Table) AppendRecord(dst []byte) []byte {
	dst = record.AppendHead(dst, RecordKind, uint32(len(t)))
	for _, number := range t.Numbers() {
		info := t[number].Info()
		dst = binary.LittleEndian.AppendUint32(dst, number)
		dst = append(dst, info.ID[:]...)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(info.Size))
	}
	return dst
}

// ReadRecord reads the rest of that record after its head.
func ReadRecord(in *wire.Reader, count uint32) (list []Listed) {
	last := uint32(0)
	for ; count > 0 && in.Err() == nil; count-- {
		l := Listed{Number: in.Uint32()}
		copy(l.ID[:], in.Fixed(len(l.ID)))
		l.Size = in.Int64()
		if l.Number <= last || l.Size <= 0 || l.Size > math.MaxUint32 {
			in.Fail(wire.ErrBadValue)
		}
		last = l.Number
		list = append(list, l)
	}
	return list
}

// NamedBy returns the files that the second record of a snapshot names. One id may have several numbers.
func NamedBy(second []byte) ([]Listed, error) {
	in := wire.NewReader(second)
	kind, count := record.ReadHead(in)
	if kind != RecordKind {
		return nil, nil
	}
	list := ReadRecord(in, count)
	return list, in.Close()
}
