package cold

import (
	"iter"
	"time"

	"diskv/internal/release"
)

// Step is an entry of the log, as a machine sees it.
type Step struct {
	Slot  uint64
	Level release.Level // to which the entry raises the group; 0: none
	Batch *Batch        // nil: the entry has no commands
}

// Batch has the commands of a [Step], and the terms under which they run.
type Batch struct {
	Time, WallOffset           int64         // ns
	Leap                       time.Duration // of log time
	MemoryLimit, WorkingMemory int64         // bytes
	Commands                   [][]byte
}

// Log yields the steps of a member's log that follow a slot, without a gap. The last ones need not be chosen. A step is valid until
// the next one. Any goroutine may call it.
type Log func(after uint64) iter.Seq[Step]

// Computation is a [Search] that repeats a log after the newest of some snapshots.
type Computation func(files Snapshots, log Log, names []Name) (values [][]byte)

// FillIn lets a search look for the values of some names that are still nil.
func FillIn(values [][]byte, names []Name, search Search) {
	var missing []Name
	var places []int
	for i, name := range names {
		if values[i] == nil {
			missing = append(missing, name)
			places = append(places, i)
		}
	}
	if len(missing) == 0 {
		return
	}
	for i, value := range search(missing) {
		values[places[i]] = value
	}
}

// Slots is a range of slots.
type Slots struct{ After, Through uint64 }

// Has reports whether a slot is in the range.
func (s Slots) Has(slot uint64) bool { return s.After < slot && slot <= s.Through }
