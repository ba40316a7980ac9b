package keyspace

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"diskv/internal/data/seq"
)

// The digest of a batch lets members detect that their states differ. It follows from the
// content of items, as an image has it, and never from their layout in memory.

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// maxDigested limits the bytes at the end of a key or value that the digest of a
// change covers. APPEND adds its bytes there. A long value costs no more than a
// short one.
const maxDigested = 128

// The limits of a collection that the digest treats like a string. They belong to the log format.
const (
	digestedEntries = 64
	digestedBytes   = 1024
)

// golden is 2^64 divided by the golden ratio. Its multiples are spread evenly.
const golden = 0x9e3779b97f4a7c15

// addChangeEffect adds a stored or removed key to the digest of the batch.
func (s *Space) addChangeEffect(db *Database, it Item, removed uint64) {
	s.AddEffect(it.checksum() ^ uint64(it.Length())<<32 ^ uint64(it.Expiry()) ^ uint64(it.Kind())<<1 ^ uint64(db.Number)<<56 ^ removed)
}

// checksum returns the 32 bits that stand for key and value in the digest.
func (it Item) checksum() uint64 {
	if it.Cold() {
		return uint64(binary.LittleEndian.Uint32(it.Stub()[stubDigest:]))
	}
	return Checksum(it.Key(), it.digestedValue())
}

// digestedValue returns at least the end of a string, or of the encoding of a short collection:
// form, count, entries. It returns nothing for a long collection.
func (it Item) digestedValue() []byte {
	large := it.Piece.Tree()
	switch {
	case it.IsSealed():
	case it.Kind() == TypeString && large == nil:
		return it.Flat()
	case it.Kind() == TypeString:
		n := it.ValueLen()
		return it.Slice(n-maxDigested, n)
	case large == nil && isShort(new(it.Entries())):
		return it.Flat()
	case large != nil && isShort(large):
		return large.Pack(nil)
	}
	return nil
}

func isShort(entries *seq.Seq) bool {
	return entries.Len() <= digestedEntries && entries.Bytes() <= digestedBytes
}

// AddEntriesEffect adds a collection with at least one entry to the digest of the batch, in a time
// that hardly depends on its size: its count, its last entry, and an entry that the slot selects.
// So the changes of one key in many slots cover all parts of its value.
func (s *Space) AddEntriesEffect(entries *seq.Seq) {
	n := entries.Len()
	selected, _ := bits.Mul64(s.Slot*golden, uint64(n))
	s.AddEffect(Checksum(entries.PartsAt(n-1)) ^ uint64(n)<<32)
	s.AddEffect(Checksum(entries.PartsAt(int(selected))))
}

// AddSealedEffect is [Space.AddEntriesEffect] for a sealed list. It leaves out the values of the rows, whose keys have their checksums.
func (s *Space) AddSealedEffect(entries *seq.Seq) {
	n := entries.Len()
	selected, _ := bits.Mul64(s.Slot*golden, uint64(n))
	for _, i := range []int{0, n - 1, int(selected)} {
		s.AddEffect(Checksum(entries.At(i).Key, nil) ^ uint64(n)<<32)
	}
}

// Checksum returns a checksum of the ends of a key and a value.
func Checksum(key, value []byte) uint64 {
	sum := crc32.Checksum(tail(key), castagnoli)
	if len(value) > 0 { // the entries of lists and sets have none
		sum = crc32.Update(sum, castagnoli, tail(value))
	}
	return uint64(sum)
}

func tail(b []byte) []byte { return b[max(0, len(b)-maxDigested):] }

// AddEffect adds bits to the digest of the batch.
func (s *Space) AddEffect(bits uint64) { s.Effects = (s.Effects^bits)*golden + 1 }
