package setup

import (
	"encoding/binary"
	"math"

	"diskv/internal/record"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/shard"
)

// The encoding of a change, all numbers little-endian:
//
//	0   kind     1 byte: 0 user, 1 setting
//	1   deleted  8 bytes, ms
//	9   revoked  8 bytes, ms
//	17  date     8 bytes, ms
//	25  group    8 bytes
//	33  name     u32 + bytes
//	    value    u32 + bytes
//
// A record of an image has, after its head:
//
//	version u64, clock i64, forgotten i64, and count times: number u64, a change
//
// Each record repeats the first three fields. The entries ascend by kind and name.
const (
	entryOverhead = 8 + 41
	recordBytes   = 64 << 10 // after which a record is full
	maxName       = 256
	maxValue      = 64 << 10
	maxDate       = math.MaxInt64 / 2 // keeps the arithmetic of dates from overflowing
)

// Append appends the encoding of a change.
func (c *Change) Append(dst []byte) []byte {
	dst = append(dst, byte(c.Kind))
	for _, n := range []uint64{uint64(c.Deleted), uint64(c.Revoked), uint64(c.Date), uint64(c.Group)} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return wire.AppendBytes(wire.AppendBytes(dst, []byte(c.Name)), []byte(c.Value))
}

// ReadChange is the inverse of [Change.Append]. It does not look into the value.
func ReadChange(in *wire.Reader) Change {
	c := Change{Kind: Kind(in.Uint8()), Deleted: in.Int64(), Revoked: in.Int64(), Date: in.Int64(), Group: shard.GroupID(in.Uint64())}
	c.Name, c.Value = string(in.Bytes(maxName)), string(in.Bytes(maxValue))
	if c.Kind >= kinds || c.Name == "" || c.Date < 1 || c.Date > maxDate || min(c.Deleted, c.Revoked) < 0 || max(c.Deleted, c.Revoked) > c.Date {
		in.Fail(wire.ErrBadValue)
	}
	return c
}

func (e *entry) size() int64 { return int64(entryOverhead + len(e.Name) + len(e.Value)) }

// Bytes returns the approximate size of the records.
func (l *Ledger) Bytes() int64 {
	if l.version == 0 {
		return 0
	}
	return record.HeadBytes + 24 + l.bytes
}

// Records passes the records of an image to add, and returns its first error.
func (l *Ledger) Records(add func([]byte) error) error {
	for rest := l.entries; len(rest) > 0; {
		b, count := record.AppendHead(nil, image.Setup, 0), uint32(0)
		for _, n := range []uint64{l.version, uint64(l.clock), uint64(l.forgotten)} {
			b = binary.LittleEndian.AppendUint64(b, n)
		}
		for ; len(rest) > 0 && len(b) < recordBytes; rest, count = rest[1:], count+1 {
			b = rest[0].Append(binary.LittleEndian.AppendUint64(b, rest[0].number))
		}
		record.SetCount(b, count)
		if err := add(b); err != nil {
			return err
		}
	}
	return nil
}

// ReadRecord adds a record to a ledger that has no copy yet. valid judges the value of a change.
func (l *Ledger) ReadRecord(in *wire.Reader, count uint32, valid func(*Change) bool) {
	version, clock, forgotten := in.Uint64(), in.Int64(), in.Int64()
	if count == 0 || clock > maxDate || forgotten < 0 || forgotten > clock ||
		l.version != 0 && (version != l.version || clock != l.clock || forgotten != l.forgotten) {
		in.Fail(wire.ErrBadValue)
	}
	l.version = version
	l.clock = clock
	l.forgotten = forgotten
	for ; count > 0 && in.Err() == nil; count-- {
		e := &entry{number: in.Uint64(), Change: ReadChange(in)}
		if at, _ := l.search(e.Kind, e.Name); at < len(l.entries) || e.number == 0 || e.number > version || e.Date > clock || !valid(&e.Change) {
			in.Fail(wire.ErrBadValue)
			return
		}
		l.put(e)
	}
}
