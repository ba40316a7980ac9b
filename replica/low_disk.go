package replica

import (
	"errors"
	"time"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

// lowDisk brings a follower with a low disk back when the data has shrunk. The leader sends it no entries, because they
// would fill its disk. So it misses the deletions too, and they lie behind the writes that do not fit. Only a copy
// can skip those writes:
//
//  1. While a member is low, each one writes a snapshot when its data has shrunk.
//  2. The low member sees the size of the leader's snapshot in its standing. If that snapshot in place of its own
//     files would end the low disk, it asks for the copy in its report.
//  3. If the copy does not fit beside those files, it gives them up with a permit, unless its disk would be low again.
//
// Without that last condition, a disk that is too small would lose its data for each new snapshot.
type lowDisk struct {
	diskBudget *diskBudget
	reports    *reports
	snapshots  *snapshots

	roomAt time.Duration // last time at which this member's disk was not low
	saveAt time.Duration // earliest time of the next snapshot for a low disk
}

const (
	// lowDiskPatience is the time in which a member's own snapshot or cleaning may end a low disk, without a copy.
	lowDiskPatience = 3 * memberReportInterval
	// shrinkShare is the divisor of a snapshot's size for the gain that is worth a new one.
	shrinkShare = 16
	// shrinkPause is the least time between two such snapshots.
	shrinkPause = 5 * time.Second
)

// measured takes a measurement of the free disk space.
func (l *lowDisk) measured(now time.Duration) {
	if !l.diskBudget.low() {
		l.roomAt = now
	}
}

// wantedCopy returns the slot of the leader's snapshot if this member should ask for it, and otherwise 0.
func (l *lowDisk) wantedCopy(now time.Duration, offered paxos.SnapshotID, applied paxos.Slot) paxos.Slot {
	lasts := l.diskBudget.low() && now >= l.roomAt+lowDiskPatience
	if !lasts || offered.Slot <= applied || !l.diskBudget.hasInPlace(offered.Size) {
		return 0
	}
	return offered.Slot
}

// saveIfShrunk requests a snapshot if some member is low, and the newest one is too large by now. released is the size of
// the value files that only the newest one needs.
func (l *lowDisk) saveIfShrunk(now time.Duration, members paxos.Members, applied paxos.Slot, released int64) {
	s := l.snapshots
	if now < l.saveAt || s.taking != nil || applied <= s.newest.Slot {
		return
	}
	low := members.Where(func(id paxos.ReplicaID) bool {
		return l.reports.lacksRoom(id) && now < l.reports.of[id].at+memberReportTimeout
	})
	gain := s.data - s.machine.snapshotBytes() + released
	if low != 0 && gain > max(s.data, s.newest.Size)/shrinkShare {
		s.wanted = true
		l.saveAt = now + shrinkPause
	}
}

// withoutFutileDiscard returns the error of a copy. A shortage no longer counts on the member's own files if it would get no
// entries after that copy either, because its disk would still be low, and the group has enough others.
func (l *lowDisk) withoutFutileDiscard(now time.Duration, err error, voters paxos.Members) error {
	short, ok := errors.AsType[*diskspace.Shortage](err)
	if !ok || !l.diskBudget.low() {
		return err
	}
	_, needed := l.reports.lowDisk(now, voters, 0)
	freeAfterCopy := short.Own + short.Quarantined - short.Lacking
	if needed || freeAfterCopy >= l.diskBudget.least {
		return err
	}
	return &diskspace.Shortage{Lacking: short.Lacking, Quarantined: short.Quarantined}
}
