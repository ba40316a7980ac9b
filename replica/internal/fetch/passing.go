package fetch

import (
	"maps"
	"time"

	"diskv/internal/state/cold"
)

// A wrong checksum proves damage. An error of the disk does not: network storage may fail all reads of all members for a
// while. So such a value counts as lost only when it has been unreadable for [PassingTime]. Until then a member
// stays silent when a peer asks for it.

const (
	// PassingTime is the time for which an error of the disk may still pass.
	PassingTime = time.Minute
	// forgetAfter ends a series of errors. It exceeds the longest pause between two attempts to repair a file.
	forgetAfter = PassingTime * 3 / 2
)

// outages has the values whose last reads have failed with an error of the disk, up to maxLost of them.
type outages map[cold.Ref]outage

// outage has the times of the first and the last error in a series.
type outage struct{ first, last time.Duration }

// note records a failed read, and reports whether its error may still pass.
func (o outages) note(now time.Duration, v *cold.Fetch) (passing bool) {
	if !cold.MayPass(v.Err) {
		return false
	}
	series, known := o[v.Ref]
	if !known && len(o) >= maxLost {
		return true
	}
	if !known {
		series.first = now
	}
	series.last = now
	o[v.Ref] = series
	return now < series.first+PassingTime
}

// expire forgets the series that have ended.
func (o outages) expire(now time.Duration) {
	maps.DeleteFunc(o, func(_ cold.Ref, series outage) bool { return now >= series.last+forgetAfter })
}
