package dispatch

import (
	"math"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/diskspace"
	"diskv/kv"
)

// The disks are measured once a second, and clients can write much more in that time. So the dispatcher counts the log between
// the measurements: the commands that it has let pass, which may still be under way, or else those that its store has applied.

// The space that a disk keeps for deletions: a share of --min-free-bytes, and at most these bytes.
const deletionShare, maxForDeletions = 16, 16 << 20

// A disk is often nearly full only until a snapshot frees the log. Writes wait for that during this number of measurements
// in a row that leave them no more than these bytes.
const patientWhileFull, crampedBytes = 5, 1 << 20

const errUploadTooLarge = "-" + verdict.UploadExceedsDisk + "\r\n"

// logSpace estimates the free space of the fullest disk that a write needs. Sizes are in bytes.
type logSpace struct {
	free, least int64 // as measured, and --min-free-bytes; 0: not known

	applied, appliedAtMeasurement int64 // by the store; a new one counts anew
	// passed are the commands since the last measurement, and passedBefore those of the interval before. The latter may not have
	// reached the disk, or the report of another member, when that was measured.
	passed, passedBefore int64

	cramped int // measurements in a row that have left writes no more than crampedBytes
}

func (s *logSpace) measured(free, least int64) {
	s.free = free
	s.least = least
	s.appliedAtMeasurement = s.applied
	s.passedBefore = s.passed
	s.passed = 0
	s.cramped++
	if s.left().ForWrites > crampedBytes {
		s.cramped = 0
	}
}

// ExpectsSpace reports whether a write that a nearly full disk refuses should rather wait, because that state is new.
func (d *Dispatcher) ExpectsSpace() bool { return d.space.cramped <= patientWhileFull }

// estimate returns the present free space.
func (s *logSpace) estimate() int64 {
	return s.free - max(s.passed+s.passedBefore, s.applied-s.appliedAtMeasurement)
}

// left returns the bytes that the log may still take. The next estimate may count the passed commands twice, as measured and as
// passedBefore. So they count twice against writes now, or else they would take the space for deletions then.
func (s *logSpace) left() kv.LogSpace {
	if s.free == 0 {
		return kv.LogSpace{ForWrites: math.MaxInt64, ForDeletions: math.MaxInt64}
	}
	free := s.estimate()
	return kv.LogSpace{
		ForWrites:    free - s.passed - min(s.least/deletionShare, maxForDeletions),
		ForDeletions: free - diskspace.ForFlush(s.least),
	}
}

// takesUploads reports whether a large command may go on, although no measurement has found a disk low. One may exceed --min-free-bytes.
func (s *logSpace) takesUploads() bool {
	return s.free == 0 || s.estimate() > s.least/2
}
