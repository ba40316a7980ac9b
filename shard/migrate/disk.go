package migrate

import (
	"time"

	"diskv/kv"
)

// The chunks of a move bypass the refusals of a low disk, and a full disk ends a member. So a target offers no more than its
// disks take, and fetches no chunk while one of them is low.

const (
	// diskCopies is the number of times that arriving data is on a disk: in the log, and in the next snapshot.
	diskCopies = 2
	// diskLag is the time after which the measurements of all members show a write.
	diskLag = 2 * time.Second
)

// Disk describes the fullest disk that the writes of a group need. The zero value sets no bound.
type Disk struct {
	Known bool  // Spare has been measured
	Spare int64 // bytes above --min-free-bytes; may be negative
	Low   bool  // the group refuses growing writes
}

// Lacking returns the disk space that must be freed before shards of some size can arrive, or 0. A low disk takes not even empty ones.
func (d Disk) Lacking(bytes int64) int64 {
	switch {
	case d.Low:
		return diskCopies*bytes + max(-d.Spare, 1)
	case d.Known:
		return max(diskCopies*bytes-max(d.Spare, 0), 0)
	}
	return 0
}

// SetDisk records the last measurement before a step.
func (m *Mover) SetDisk(d Disk) { m.disk.Disk = d }

// diskSpace is the last measurement, and the bytes of the chunks that it may not show yet.
type diskSpace struct {
	Disk
	recent, earlier int64         // bytes proposed in this period of diskLag, and in the one before
	since           time.Duration // start of this period
}

// step forgets the chunks that the measurement shows by now.
func (d *diskSpace) step(now time.Duration) {
	if now < d.since+diskLag {
		return
	}
	d.earlier = d.recent
	d.recent = 0
	d.since = now
}

// bound lowers an offer to what the disks take. A low disk offers less than nothing.
func (d *diskSpace) bound(free kv.ShardSize) kv.ShardSize {
	bytes := max(d.Spare/diskCopies-d.recent-d.earlier, 0)
	if d.Low {
		bytes = min(d.Spare/diskCopies, -1)
	}
	if (d.Known || d.Low) && bytes < free.Whole {
		free.Whole = bytes
		free.OfDisk = true
	}
	return free
}
