// Package snapshot stores the state of a replica at one slot in one file. The file either
// exists complete and verified, or not at all.
//
// Guarantees:
//
//   - A file was written completely, synced and read back before it got its final
//     name. A crash at any point of [Create] or [Incoming.Finish] leaves either the
//     previous file or the new one, never a part of one.
//   - Checksums cover every byte. A flipped bit, a truncated file or a misplaced
//     block causes a [*CorruptionError] with file and offset. [Reader.Next] returns
//     io.EOF only after it has verified the whole file.
//   - Memory is bounded. The reader checks a length against the file before it
//     allocates. [Verify] needs less than a megabyte for any size of file and record.
//   - Writes are paced. The writer starts a flush every few MiB, so that the final
//     sync does not delay the syncs of the log.
//
// Duties of the caller: to define the meaning of records and [Header.State], to decide when
// to take a snapshot, and to tell [Clean] which ones it still needs. The directory must
// exist. Calls of Create, Receive and Clean must not work on the same slot of a directory
// at the same time.
//
// Pass nil as the file system fsys, which means the real one. Other values are for the tests of diskv.
// The example writes a snapshot and reads it back, and package wal has one that adds a log.
//
// A file has a header, blocks and a footer. format.go describes the bytes, and
// docs/dev/format.md the reasons:
//
//	+--------+---------+---------+-- ... --+--------+
//	| header | block 0 | block 1 |         | footer |
//	+--------+---------+---------+-- ... --+--------+
package snapshot

import (
	"errors"
	"fmt"
)

// Limits of the format.
const (
	// MaxState is the maximum length of [Header.State], in bytes.
	MaxState = 64 << 10
	// MaxRecord is the maximum length of a record, in bytes. It fits the largest value of a
	// key, 512 MiB, and the other fields of its record.
	MaxRecord = 512<<20 + 1<<20
)

// The errors that a caller distinguishes.
var (
	// ErrTooLarge reports an excessive size. Create returns it for a record above
	// [MaxRecord] or a state above [MaxState]. [Incoming.Write] returns it for bytes beyond
	// the announced size.
	ErrTooLarge = errors.New("above the limit")
	// ErrNotContiguous is the error of [Incoming.Write] for bytes that do not start at
	// [Incoming.Offset].
	ErrNotContiguous = errors.New("the bytes do not follow the received ones")
	// ErrIncomplete is the error of [Incoming.Finish] while bytes are missing.
	ErrIncomplete = errors.New("transfer is not complete")
	// ErrClosed is the error of methods called after Close.
	ErrClosed = errors.New("already closed")
)

// Header identifies a snapshot. It is on disk, with a version and a checksum.
type Header struct {
	Cluster uint64 // cluster id
	Group   uint64 // number of the replica group
	Slot    uint64 // the last slot whose effect the snapshot includes
	Config  uint64 // number of the shardmaster's config in force
	LogTime int64  // log time at Slot, nanoseconds since the Unix epoch
	Level   uint16 // feature level of the group
	// StateDigest compares the states of the members. 0: not known.
	StateDigest uint64
	// WallOffset is wall time minus log time at Slot, in nanoseconds.
	WallOffset int64
	// PeakDate is the highest date of a group whose clocks were set back since, and PeakOffset its WallOffset. Otherwise both are 0.
	PeakDate, PeakOffset int64
	State                []byte // the replica's hard state, opaque, at most MaxState bytes
}

// Info describes a complete snapshot file.
type Info struct {
	Path     string   // path of the file
	Header   Header   // the owner of the Info also owns State
	Size     int64    // length of the file, in bytes
	Records  uint64   // number of records
	RawBytes uint64   // sum of the lengths of the records, uncompressed
	Digest   [32]byte // of the file up to the digest itself; identifies the file in transfers
}

// CorruptionError reports a damaged snapshot file.
type CorruptionError struct {
	File   string // path of the file
	Offset int64  // start of the damaged part, in bytes
	Reason string // description of the damage
}

// Error names the file, the offset and the remedy.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("snapshot %s is corrupt at offset %d: %s; restore the file or fetch the snapshot from another replica",
		e.File, e.Offset, e.Reason)
}
