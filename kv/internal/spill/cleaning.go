package spill

import (
	"math"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// This file decides when files are cleaned. Cleaning copies the live values out of a file, so that it can go. The less garbage
// the file has, the more is copied for each freed byte. That is worth it as the disk fills up.

// tolerance says how much garbage the files may have, in thousandths of their size.
type tolerance struct {
	due  int64 // starts a spill
	kept int64 // each spill cleans down to it
	// leastShare is the divisor of FileBytes for the garbage that is never worth a walk over all keys.
	leastShare int64
}

var (
	usual   = tolerance{300, 250, 4} // with random overwrites it copies about 1.2 bytes for each new one
	crowded = tolerance{100, 75, 16}
	low     = tolerance{10, 5, 64}
)

const (
	// cleanedShare is the divisor of the files' size for the bytes that one cleaning copies.
	cleanedShare = 64
	// A file is small below this divisor of FileBytes. So many of them are merged, because each takes a descriptor and an inode.
	smallShare, manySmall = 4, 32
)

// cleaning holds the terms for the next cleaning.
type cleaning struct {
	room cold.Room
	vain attempt // the last one, if it has freed nothing
}

// attempt describes the start of a cleaning.
type attempt struct {
	garbage, allowance int64
	lastResort         int64 // see [cold.Room]
	tolerance          tolerance
}

// LimitDisk implements [cold.Machine].
func (v *Values) LimitDisk(room cold.Room) { v.cleaning.room = room }

// nextAttempt describes a cleaning that would begin now.
func (v *Values) nextAttempt(sums keyspace.Spillable) attempt {
	room := v.cleaning.room
	a := attempt{garbage: v.files.bytes - sums.Cold - v.files.stuckGarbage, allowance: math.MaxInt64, tolerance: usual}
	if room.Known {
		a.allowance = room.Bytes
		a.lastResort = room.LastResort
	}
	if room.Low {
		a.tolerance = low
	} else if room.Crowded {
		a.tolerance = crowded
	}
	return a
}

// cleaningDue reports whether a cleaning would free much space, or many files. One that has freed nothing waits for more garbage
// or more room, because each walks over all keys.
func (v *Values) cleaningDue(sums keyspace.Spillable) bool {
	next, vain := v.nextAttempt(sums), v.cleaning.vain
	least := v.config.FileBytes / next.tolerance.leastShare
	hasGarbage := 1000*next.garbage > next.tolerance.due*v.files.bytes && next.garbage > least
	if !hasGarbage && v.files.small < manySmall {
		return false
	}
	moreRoom := next.allowance-least > vain.allowance || next.lastResort-least > vain.lastResort
	return next.tolerance != vain.tolerance || next.garbage-least > vain.garbage || moreRoom
}

// cleaningBytes returns the bytes that one cleaning copies beside the new values.
func (v *Values) cleaningBytes() int64 { return max(v.config.FileBytes, v.files.bytes/cleanedShare) }
