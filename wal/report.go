package wal

import (
	"errors"
	"fmt"
	"io/fs"
)

// The errors that a caller distinguishes.
var (
	// ErrNoLog reports that the directory holds no log: it is missing, empty, or has the
	// remains of an interrupted Create. The error is also a fs.ErrNotExist. If the caller
	// knows that there was a log, the log is lost.
	ErrNoLog = fmt.Errorf("no log in the directory: %w", fs.ErrNotExist)
	// ErrExists reports that Create found a log, or the remains of one. The error is also a
	// fs.ErrExist.
	ErrExists = fmt.Errorf("the directory holds a log already: %w", fs.ErrExist)
	// ErrClosed reports that the log was closed before the call.
	ErrClosed = errors.New("log is closed")
	// ErrTooLarge reports a batch or a state larger than MaxBatch.
	ErrTooLarge = errors.New("too large for one write of the log")
)

// CorruptionError describes damage to durable records, or to the files around them. The log
// is unchanged: nothing is truncated, moved or repaired.
type CorruptionError struct {
	// File is the path of the damaged file or directory.
	File string
	// Index is the first lost record, or 0 if it is unknown.
	Index uint64
	// Offset is the position in the file, in bytes.
	Offset int64
	// Reason describes the damage.
	Reason string
}

// Error names the place of the damage, the damage, and the remedies.
func (e *CorruptionError) Error() string {
	record := ""
	if e.Index != 0 {
		record = fmt.Sprintf(" record %d,", e.Index)
	}
	return fmt.Sprintf("log damaged: %s,%s offset %d: %s (nothing was changed; a member of a group recovers from"+
		" the others, a single node needs a backup; diskvlog repair says what else can be done)", e.File, record, e.Offset, e.Reason)
}

// Report is the result of Open or Scan.
type Report struct {
	// LogID is the random number that Create was given.
	LogID uint64
	// Unlisted means that Scan has read every record, and that its error concerns only MANIFEST.
	Unlisted bool
	// FirstSegment and LastSegment number the segments that hold frames. One more, empty
	// and prepared in advance, may follow.
	FirstSegment, LastSegment uint64
	// FirstIndex and LastIndex number the records. The log is empty if LastIndex is
	// FirstIndex-1.
	FirstIndex, LastIndex uint64
	// States and Data count the records of each type, without the copies of states in
	// segment headers.
	States, Data uint64
	// Bytes is the size of all segment files after the truncation.
	Bytes int64
	// CleanClose is true if the log was closed cleanly and not written to since.
	CleanClose bool
	// Rewritten is true if Open wrote the tail to a new file, as it does after every
	// unclean exit.
	Rewritten bool
	// Torn is true if the truncated end looks like the effect of a power cut. Its records
	// had not been reported durable.
	Torn bool
	// Suspect is true if Open truncated an end with damage that a power cut cannot cause.
	// Records that were reported durable may be missing.
	//
	// Suspect stays true at every Open until a Repair, so a crash right after Open does
	// not hide it. Only the call that finds the damage sets Cut.
	Suspect bool
	// Cut describes the truncated end, or is nil. Scan describes the end that Open would
	// truncate.
	Cut *Cut
}

// Cut is a torn or suspect end of the log.
type Cut struct {
	// File is the path of the segment file, and Segment is its number.
	File    string
	Segment uint64
	// Offset is the position of the cut, and Bytes is the number of bytes removed.
	Offset, Bytes int64
	// Index is the first record missing from the log, if it ever existed.
	Index uint64
	// Reason describes the bytes at Offset.
	Reason string
	// Kept is the path of the file in the quarantine with the removed bytes. Scan leaves it
	// empty.
	Kept string
}

// String describes the cut in one line.
func (c *Cut) String() string {
	s := fmt.Sprintf("%s: %d bytes from offset %d on, record %d: %s", c.File, c.Bytes, c.Offset, c.Index, c.Reason)
	if c.Kept != "" {
		s += "; kept in " + c.Kept
	}
	return s
}
