package keyspace

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// maxWitnessed limits the bytes at the end of a key or value that the digest of a
// change covers. APPEND adds its bytes there. A long value costs no more than a
// short one.
const maxWitnessed = 128

// noteChange adds a stored or removed key to the digest of the batch.
func (s *Space) noteChange(db *Database, it Item, removed uint64) {
	value := it.Flat()
	if it.Paged() {
		n := it.ValueLen()
		value = it.Slice(n-maxWitnessed, n)
	}
	sum := Witness(it.Key(), value)
	s.NoteEffect(sum ^ uint64(it.Length())<<32 ^ uint64(it.Expiry()) ^ uint64(it.Kind())<<1 ^ uint64(db.Number)<<56 ^ removed)
}

// Witness returns a checksum of the ends of a key and a value.
func Witness(key, value []byte) uint64 {
	return uint64(crc32.Update(crc32.Checksum(witnessed(key), castagnoli), castagnoli, witnessed(value)))
}

func witnessed(b []byte) []byte { return b[max(0, len(b)-maxWitnessed):] }

// NoteEffect adds bits to the digest of the batch.
func (s *Space) NoteEffect(bits uint64) { s.Effects = (s.Effects^bits)*0x9e3779b97f4a7c15 + 1 }
