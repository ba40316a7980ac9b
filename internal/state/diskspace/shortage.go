// Package diskspace has the terms in which a data directory, its replica and its server talk about the space on their disk.
package diskspace

import (
	"errors"
	"fmt"
	"syscall"

	"diskv/internal/redis/verdict"
)

// NearlyFull is the error for a write that would take the space which a disk keeps for deletions.
const NearlyFull = verdict.DiskNearlyFull

// Full reports whether a write has failed for lack of space, on the disk or in a quota.
func Full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Shortage is the error of a copy from the leader that does not fit on the disk. Sizes are in bytes.
type Shortage struct {
	Lacking     int64 // beyond the free space
	Quarantined int64 // of the files in quarantine that the member may give up
	Own         int64 // of its log, its snapshots and their value files, apart from the copy
	Values      int64 // the part of Own in value files
	ToKeepUp    int64 // to be freed so that a low disk is not low again after the copy; 0: not known, or none
}

func (s *Shortage) Error() string {
	return fmt.Sprintf("the disk lacks %d bytes for a copy of the data", s.Lacking)
}

// Unwrap returns the error of a full disk.
func (*Shortage) Unwrap() error { return syscall.ENOSPC }

// Curable reports whether the copy would fit in place of the member's data.
func (s *Shortage) Curable() bool { return s.Lacking <= s.Quarantined+s.Own }

// ForFlush returns the last bytes of a disk with some --min-free-bytes, which only FLUSHDB and FLUSHALL may take.
func ForFlush(least int64) int64 { return min(least/128, 2<<20) }
