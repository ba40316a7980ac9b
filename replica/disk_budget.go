package replica

import (
	"diskv/internal/state/cold"
	"diskv/internal/state/diskspace"
)

// diskBudget is the one judge of the free disk space. If each job judged for itself, a cleaning could take the space of
// the snapshot that frees its files, and deleting keys would fill the disk. The claims have this order:
//
//  1. the log, which alone may use the last bytes
//  2. the jobs that free space: the next snapshot with the spill before it, and one cleaning. Their space is reserved.
//  3. growing writes, until the disk is low
//  4. an old snapshot on its way to a member, and the quarantine, until the disk is crowded or about to be
//  5. the log for absent members, and the holds of an undo, while the disk is roomy
//
// Sizes are in bytes. A disk whose free space is not known is roomy.
type diskBudget struct {
	opts    *Options
	machine *machine
	logged  *int64 // total of the log

	free, least int64 // as measured, and --min-free-bytes
	used        int64 // by this member's files; known only while the disk is low
	reserved    int64
	written     int64 // total of the value files at that time
	fall        int64 // the largest recent loss of free space between two measurements
	loggedThen  int64 // logged, when free has last changed
}

const (
	// The multiples of SnapshotMinBytes by which a disk that is not crowded, or is roomy, stays above a low one.
	crowdedMargin, roomyMargin = 2, 4
	// holdReserve is that margin for holds. They keep all that the writes between two measurements replace.
	holdReserve = 128 << 20
	// pinFalls is the number of measurements that it takes to notice a pinned snapshot, to end its transfer, and to get its files back.
	pinFalls = 3
	// logShare is the divisor of --min-free-bytes for the space that a cleaning leaves to the log.
	logShare = 8
	// lastLogShare is the divisor of the spare bytes for that space, if no file could be cleaned otherwise.
	lastLogShare = 4
)

// measure takes the free space, and returns the part that is not reserved. released is the size of the files that the next snapshot frees.
func (a *diskBudget) measure(m Resources, values cold.Machine, released int64) (available uint64) {
	free := int64(m.FreeDisk)
	if free != a.free && free != 0 {
		a.fall = max(a.free-free, a.fall/8*7)
		a.loggedThen = *a.logged
	}
	a.free, a.least, a.used = free, int64(m.LeastDisk), int64(m.UsedDisk)
	a.reserved, a.written = 0, 0
	if values != nil && values.Active() {
		s := values.Stats()
		a.written = s.Spilled + s.Cleaned
		if s.Files > 0 {
			a.reserved = s.Spillable - s.ColdBytes + max(s.CleaningBytes-released, 0) + values.SnapshotBytes()
		}
	}
	if a.free == 0 {
		return 0
	}
	return uint64(max(a.free-a.reserved, 1))
}

// has reports whether the disk would not be low after some more bytes.
func (a *diskBudget) has(bytes int64) bool { return a.free == 0 || a.free-a.reserved-bytes >= a.least }

// hasInPlace reports whether the disk would not be low with a copy of some size in place of this member's files.
// The jobs that free space need no more than the size of the data.
func (a *diskBudget) hasInPlace(bytes int64) bool {
	return a.free+a.used-bytes-min(a.reserved, bytes) >= a.least
}

func (a *diskBudget) low() bool     { return !a.has(0) }
func (a *diskBudget) crowded() bool { return !a.has(crowdedMargin * a.opts.SnapshotMinBytes) }
func (a *diskBudget) roomy() bool   { return a.roomyAfter(0) }

func (a *diskBudget) roomyAfter(bytes int64) bool {
	return a.has(bytes + a.machine.snapshotBytes() + roomyMargin*a.opts.SnapshotMinBytes)
}

// mayKeepLog reports whether the log for an absent member may stay. Fast writes would pass the margin before the next measurement,
// so those since the last one count. Each takes its space twice: in the log, and in a value file.
func (a *diskBudget) mayKeepLog() bool { return a.roomyAfter(2 * (*a.logged - a.loggedThen)) }

// mayPin reports whether an old snapshot may stay for a member that copies it. The disk fills fast then, because no cleaning frees a file.
func (a *diskBudget) mayPin() bool {
	return a.has(crowdedMargin*a.opts.SnapshotMinBytes + pinFalls*a.fall)
}

func (a *diskBudget) mayHold() bool { return a.has(a.machine.snapshotBytes() + holdReserve) }

// needsBack reports whether released files must leave the disk before anything else is cleaned.
func (a *diskBudget) needsBack(s *cold.Stats, released int64) bool {
	return released > 0 && (a.low() || !a.roomy() && released >= s.CleaningBytes/2)
}

// room returns the terms for the next cleaning.
func (a *diskBudget) room(s *cold.Stats, released int64) cold.Room {
	if a.free == 0 {
		return cold.Room{}
	}
	room := cold.Room{Known: true, Crowded: a.crowded(), Low: a.low()}
	if !a.needsBack(s, released) {
		free := a.free - max(s.Spilled+s.Cleaned-a.written, 0)
		spare := free - (s.Spillable - s.ColdBytes) - a.machine.snapshotBytes()
		room.Bytes = max(spare-a.least/logShare, 0)
		if room.Low {
			room.LastResort = max(spare-spare/lastLogShare-diskspace.ForFlush(a.least), 0)
		}
	}
	if room.Low { // the writes go on meanwhile
		room.Bytes = min(room.Bytes, max(room.Bytes/3, s.CleaningBytes))
		room.Unspilled = (a.free-a.machine.snapshotBytes())/2 - diskspace.ForFlush(a.least) // a spill still fits after a snapshot of them
	}
	return room
}

// ReservedDisk returns the bytes above [Resources.LeastDisk] that stay free for the jobs which free space.
func (r *Replica) ReservedDisk() int64 { return r.diskBudget.reserved }
