package cold

import (
	"encoding/hex"
	"io"
)

// FileID names a value file on all members. Files with the same id were written with the same content.
type FileID [16]byte

// String returns the id in hexadecimal.
func (id FileID) String() string { return hex.EncodeToString(id[:]) }

// FileInfo identifies a complete value file.
type FileInfo struct {
	ID   FileID
	Size int64 // in bytes
}

// Disk holds value files. Any goroutine may use it.
type Disk interface {
	// Open begins a use of a file that a snapshot names. It does not read the values. A file that is missing or too short is
	// either an error, or [File.Damaged].
	Open(FileInfo) (File, error)
	// Create begins a new file.
	Create() (Writer, error)
}

// Lender is a [Disk] that closes a released file as soon as no view reads it. An open file keeps its space even after its removal.
type Lender interface {
	// Lend keeps the files that are in use now readable, until the loan ends or the files are unreachable.
	Lend() (end func())
}

// Snapshots reads the snapshots and the log of a member, and changes nothing. Any goroutine may use it. Its user can do without, so errors only
// shorten the results.
type Snapshots interface {
	// Slots returns their slots in ascending order.
	Slots() []uint64
	// Records passes the records of one to a function, until that returns false. A record is valid during that call.
	Records(slot uint64, see func(record []byte) (more bool))
	// Entries passes the payload of each entry record in the log to a function, until that returns false. The payloads never change.
	Entries(see func(slot uint64, payload []byte) (more bool))
	// Peek fills b with unchecked bytes of a value file, and returns false if it cannot.
	Peek(file FileInfo, b []byte, offset int64) bool
}

// Search returns the checked value for each name, or nil in its place. It may read whole snapshots. Any goroutine may call it.
type Search func(names []Name) (values [][]byte)

// Writer fills a new file.
type Writer interface {
	// Append copies a value to the end of the file. Its bytes will lie together at the offset.
	Append(value []byte) (offset int64, err error)
	// Finish makes the file durable, reads it back, and begins a use of it. After an error the file is gone.
	Finish() (File, error)
	// Abort removes the file, in place of Finish.
	Abort()
}

// File is one use of a value file. Any goroutine may call it. After its release, and even its removal, it stays readable for the
// views that have a loan; see [Lender]. Only ReadAt, ReadAhead and Patch may wait for the disk.
type File interface {
	io.ReaderAt
	// Info identifies the file.
	Info() FileInfo
	// ReadAhead begins to read a range in the background.
	ReadAhead(offset, length int64)
	// Patch durably puts the original bytes of a range back. Over a bad block it only makes them readable for the next spill.
	Patch(value []byte, offset int64) error
	// MarkDamaged records a failed read. The next spill moves the values out of the file.
	MarkDamaged(error)
	// Damaged reports whether a read or a scrub has ever found damage.
	Damaged() bool
	// Release ends the use.
	Release()
}
