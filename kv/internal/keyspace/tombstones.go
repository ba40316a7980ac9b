package keyspace

import (
	"encoding/binary"
	"hash/crc32"

	"diskv/internal/record"
	"diskv/internal/wire"
	"diskv/shard"
)

// Tombstones are the latest removals of a space.
//
// WATCH must notice that an absent key was created and removed again, although such a key leaves no
// item. The slot of its shard's last removal proves that nothing has happened, but blames the key for all
// its neighbours. Tombstones tell the keys apart. A removal only appends one, and a transaction reads them
// only if the shard has lost a key since its watch.
//
// Invariants:
//  1. list is in the order of the slots, and has every removal after floor.
//  2. No entry of list is overwritten after its command has ended, so a copy of the struct is an image.
type Tombstones struct {
	kept  bool
	floor uint64
	list  []tombstone
}

type tombstone struct {
	of   Fingerprint
	slot uint64
}

// Fingerprint stands for a key, or for all keys of a shard or database. Two keys of a shard share
// one with a chance of 2^-32, which can only fail a transaction without need.
//
//	bits 0-7   0: a key, 1: a shard, 2: a database
//	     8-15  database
//	    16-31  shard
//	    32-63  CRC-32C of the key
type Fingerprint uint64

func keyFingerprint(db *Database, id shard.ID, key []byte) Fingerprint {
	return Fingerprint(crc32.Checksum(key, castagnoli))<<32 | Fingerprint(id)<<16 | Fingerprint(db.Number)<<8
}

func shardFingerprint(db *Database, id shard.ID) Fingerprint {
	return Fingerprint(id)<<16 | Fingerprint(db.Number)<<8 | 1
}

func databaseFingerprint(db *Database) Fingerprint { return Fingerprint(db.Number)<<8 | 2 }

// Fingerprints returns the fingerprints of all removals that can have taken a key.
func (db *Database) Fingerprints(id shard.ID, key []byte) [3]Fingerprint {
	return [...]Fingerprint{keyFingerprint(db, id, key), shardFingerprint(db, id), databaseFingerprint(db)}
}

// MaxTombstones is the number of removals that a space remembers. It belongs to the log format.
const MaxTombstones = 1 << 16

// Keep makes the space remember all further removals.
func (t *Tombstones) Keep() { t.kept = true }

// BeginTombstones is [Tombstones.Keep] for a space that may have lost keys without tombstones.
func (s *Space) BeginTombstones() {
	s.Tombstones.Keep()
	for i := range s.DBs {
		if r := s.DBs[i].Removed; r != NoRemovals && *r != *NoRemovals {
			s.Tombstones.floor = s.Slot
		}
	}
}

func (t *Tombstones) add(of Fingerprint, slot uint64) {
	if !t.kept {
		return
	}
	if len(t.list) == MaxTombstones {
		t.floor, t.list = t.list[0].slot, t.list[1:]
	}
	if n := len(t.list); n == cap(t.list) { // append would copy a full list four times as often
		t.list = append(make([]tombstone, 0, 2*n+16), t.list...)
	}
	t.list = append(t.list, tombstone{of, slot})
}

// bury adds a tombstone that [Space.RollBack] takes back.
func (s *Space) bury(of Fingerprint) {
	if j := &s.Journal; !j.buried {
		j.buried, j.tombstones = true, s.Tombstones
	}
	s.Tombstones.add(of, s.Slot)
}

// fewKeys is the most keys for which a flush or swap leaves a tombstone each. It belongs to the log format.
const fewKeys = 128

// buryAll adds the tombstones for the whole former content of a database.
func (s *Space) buryAll(db *Database, old *content) {
	if old.Keys > fewKeys || !s.Tombstones.kept {
		s.bury(databaseFingerprint(db))
		return
	}
	for id, d := range old.Occupied(0, shard.Count-1) {
		d.Items.Ascend(func(it Item) bool {
			s.bury(keyFingerprint(db, id, it.Key()))
			return true
		})
	}
}

// Clear reports whether no suspect has had a removal after a slot, as far as the tombstones prove
// it. suspects has that slot for each. read is the number of tombstones that it took.
func (t *Tombstones) Clear(suspects map[Fingerprint]uint64) (proven bool, read int) {
	oldest := ^uint64(0)
	for _, since := range suspects {
		oldest = min(oldest, since)
	}
	if !t.kept || oldest < t.floor {
		return false, 0
	}
	for i := len(t.list) - 1; i >= 0 && t.list[i].slot > oldest; i-- {
		read++
		if since, ok := suspects[t.list[i].of]; ok && t.list[i].slot > since {
			return false, read
		}
	}
	return true, read
}

// Untouched returns a function that reports whether the tombstones prove that no command has changed a key of database 0.
// Then its shard has never been installed, or is present after its only installation, and has the key as it came.
func (s *Space) Untouched(present func(shard.ID) bool) func(key []byte) bool {
	latest, count := make(map[Fingerprint]uint64), make(map[Fingerprint]int)
	for _, e := range s.Tombstones.list {
		latest[e.of] = e.slot
		count[e.of]++
	}
	db := &s.DBs[0]
	return func(key []byte) bool {
		id := shard.Of(key)
		installed, installations := latest[shardFingerprint(db, id)], count[shardFingerprint(db, id)]
		it, found := db.Get(id, key)
		switch {
		case s.Tombstones.floor != 0 || installations > 1:
			return false
		case installations == 0 || !present(id):
			return installations == 0 && !present(id)
		case found:
			return it.Changed() <= installed
		}
		return latest[keyFingerprint(db, id, key)] < installed && latest[databaseFingerprint(db)] < installed
	}
}

// The records of tombstones in an image, omitted while the floor is 0 and the list is empty:
//
//	head   kind, count: see package record
//	floor  u64, equal in all records
//	count times, the oldest first: fingerprint u64, slot u64
const (
	TombstonesKind      = 27
	tombstoneBytes      = 16
	tombstonesPerRecord = 4096
)

// Bytes returns the approximate size of the records.
func (t *Tombstones) Bytes() int64 { return tombstoneBytes * int64(len(t.list)) }

// Records calls add with each record, and returns its first error.
func (t *Tombstones) Records(add func(record []byte) error) error {
	var b []byte
	for rest, more := t.list, t.floor != 0 || len(t.list) > 0; more; more = len(rest) > 0 {
		n := min(len(rest), tombstonesPerRecord)
		b = binary.LittleEndian.AppendUint64(record.AppendHead(b[:0], TombstonesKind, uint32(n)), t.floor)
		for _, e := range rest[:n] {
			b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(e.of)), e.slot)
		}
		if err := add(b); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// ReadRecord adds the rest of a record after its head. last is the slot of the image.
func (t *Tombstones) ReadRecord(in *wire.Reader, count uint32, last uint64) {
	floor := in.Uint64()
	earliest := floor
	if n := len(t.list); n > 0 {
		earliest = t.list[n-1].slot
	}
	if floor > last || len(t.list) > 0 && floor != t.floor || int(count) > MaxTombstones-len(t.list) {
		in.Fail(wire.ErrBadValue)
	}
	t.floor = floor
	for ; count > 0 && in.Err() == nil; count-- {
		of, slot := Fingerprint(in.Uint64()), in.Uint64()
		if slot < earliest || slot > last {
			in.Fail(wire.ErrBadValue)
		}
		t.add(of, slot)
		earliest = slot
	}
}
