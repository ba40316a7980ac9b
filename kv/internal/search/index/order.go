package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
)

// A document keeps its place among ties when its key changes, so the keys do not tell in which slot it has entered the index. That slot
// is the only part of the trees that is state, and every image has it. The documents from [Index.Born] on are listed by slot and key, in chunks:
//
//	version  u8
//	entries  up to the end: slot minus that of the chunk's previous entry uvarint, size of the key uvarint, key

const orderVersion = 1

// OrderChunks yields that list, which is equal on all members. Each chunk overwrites the previous one.
func (ix *Index) OrderChunks() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		chunk, last := []byte{orderVersion}, uint64(0)
		for slot, keys := range ix.keysBySlot {
			slices.SortFunc(keys, bytes.Compare)
			for _, key := range keys {
				chunk = binary.AppendUvarint(chunk, slot-last)
				chunk = binary.AppendUvarint(chunk, uint64(len(key)))
				chunk = append(chunk, key...)
				last = slot
				if len(chunk) < chunkBytes {
					continue
				}
				if !yield(chunk) {
					return
				}
				chunk, last = chunk[:1], 0
			}
		}
		if len(chunk) > 1 {
			yield(chunk)
		}
	}
}

// OrderBytes returns about the size of the chunks, for keys of a usual length.
func (ix *Index) OrderBytes() int64 {
	const entryBytes = 16
	return entryBytes * int64(ix.Docs()-ix.oldDocs())
}

func (ix *Index) oldDocs() int {
	var room [idBytes]byte
	n, _, _ := ix.docs.Search(appendID(room[:0], bornZone<<zoneShift))
	return n
}

// keysBySlot yields the keys that have entered in each slot from Born on, in scratch memory.
func (ix *Index) keysBySlot(yield func(slot uint64, keys [][]byte) bool) {
	var keys [][]byte
	for c := ix.docs.Cursor(ix.oldDocs(), ix.Docs()); c.Valid(); {
		slot := readRecord(c.Value).slot
		for keys = keys[:0]; c.Valid(); c.Next() {
			r := readRecord(c.Value)
			if r.slot != slot {
				break
			}
			keys = append(keys, r.key)
		}
		if !yield(slot, keys) {
			return
		}
	}
}

// LastSlot returns the lowest slot in which a further document may enter.
func (ix *Index) LastSlot() uint64 {
	if ix.Docs() == 0 {
		return ix.Born
	}
	return max(ix.Born, readRecord(ix.docs.At(ix.Docs()-1).Value).slot)
}

// Order holds the chunks of an image until the keys are restored. The zero value lists no document.
type Order struct {
	chunks [][]byte
	docs   int
	slot   uint64 // of the last entry
	key    []byte // likewise
}

var errOrder = errors.New("the order of an index is malformed")

// Read copies the next chunk, whose slots must lie within two bounds.
func (o *Order) Read(chunk []byte, first, last uint64) error {
	if len(chunk) < 2 || chunk[0] != orderVersion {
		return errOrder
	}
	chunk = bytes.Clone(chunk[1:])
	valid := visitOrder(chunk, func(key []byte, slot uint64) bool {
		ascends := o.docs == 0 || slot > o.slot || slot == o.slot && bytes.Compare(key, o.key) > 0
		o.slot, o.key = slot, key
		o.docs++
		return ascends && slot >= first && slot <= last
	})
	if !valid {
		return errOrder
	}
	o.chunks = append(o.chunks, chunk)
	return nil
}

// Len returns the number of documents.
func (o *Order) Len() int { return o.docs }

// All yields the documents with the slots in which they have entered.
func (o *Order) All(yield func(key []byte, slot uint64) bool) {
	for _, chunk := range o.chunks {
		if !visitOrder(chunk, yield) {
			return
		}
	}
}

// visitOrder passes the entries of a chunk to visit. It returns false after a malformed or refused one.
func visitOrder(entries []byte, visit func(key []byte, slot uint64) bool) bool {
	in, slot := uvarints{rest: entries}, uint64(0)
	for len(in.rest) > 0 {
		slot += in.next()
		size := in.next()
		if in.failed || size > uint64(len(in.rest)) || !visit(in.rest[:size], slot) {
			return false
		}
		in.rest = in.rest[size:]
	}
	return true
}
