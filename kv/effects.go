package kv

import "hash/crc32"

// maxWitnessed limits the bytes at the end of a key or value that the digest of a
// change covers. APPEND adds its bytes there. A long value costs no more than a
// short one.
const maxWitnessed = 128

// noteChange adds a stored or removed key to the digest of the batch.
func (s *Store) noteChange(db *database, it item, removed uint64) {
	value := it.flat()
	if it.paged() {
		n := it.valueLen()
		value = it.slice(n-maxWitnessed, n)
	}
	sum := witness(it.key(), value)
	s.noteEffect(sum ^ uint64(it.length())<<32 ^ uint64(it.expiry()) ^ uint64(it.kind())<<1 ^ uint64(db.number)<<56 ^ removed)
}

func witness(key, value []byte) uint64 {
	return uint64(crc32.Update(crc32.Checksum(witnessed(key), castagnoli), castagnoli, witnessed(value)))
}

func witnessed(b []byte) []byte { return b[max(0, len(b)-maxWitnessed):] }

func (s *Store) noteEffect(bits uint64) { s.effects = (s.effects^bits)*0x9e3779b97f4a7c15 + 1 }

// Effects returns a digest of all changes since the last Begin. Members
// that execute the same batch on the same state get the same digest.
func (s *Store) Effects() uint64 { return s.effects }
