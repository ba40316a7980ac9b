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
// Without that last condition, a disk that is too small would lose its data for each new snapshot. Such a member
// tells its operator how much space to free, and the leader offers it each snapshot only once.
type lowDisk struct {
	diskBudget *diskBudget
	reports    *reports
	snapshots  *snapshots

	roomAt time.Duration // last time at which this member's disk was not low
	saveAt time.Duration // earliest time of the next snapshot for a low disk

	// written is snapshots.written at the last two measurements, the older one first. The last one may have
	// come before the disk had all earlier records.
	written [2]int64

	// On a leader.
	offers   [paxos.MaxReplicas]lastOffer
	withheld paxos.Members // the core has asked for their copies in vain
}

// lastOffer has the circumstances of the last copy for a member.
type lastOffer struct {
	newest paxos.Slot // of the leader's snapshot
	free   uint64     // bytes in the member's report
}

const (
	// lowDiskPatience is the time in which a member's own snapshot or cleaning may end a low disk, without a copy.
	lowDiskPatience = 3 * memberReportInterval
	// shrinkShare is the divisor of a snapshot's size for the gain that is worth a new one.
	shrinkShare = 16
	// shrinkPause is the least time between two such snapshots.
	shrinkPause = 5 * time.Second
	// smallEntries is the size of the entries that may take the last bytes of a disk, because they may be a flush.
	smallEntries = 4 << 10
)

// measured takes a measurement of the free disk space.
func (l *lowDisk) measured(now time.Duration) {
	if !l.diskBudget.low() {
		l.roomAt = now
	}
	l.written = [2]int64{l.written[1], l.snapshots.written}
}

// fits reports whether the log has space for some entries of the leader. A failed write would end the process. The leader
// sends entries to a low disk until it has the report, and whenever a quorum needs that member.
func (l *lowDisk) fits(entries []paxos.Entry) bool {
	if !l.diskBudget.low() {
		return true
	}
	var size int64
	for _, e := range entries {
		size += int64(len(e.Value)) + frameBytes
	}
	free := l.diskBudget.free - (l.snapshots.written - l.written[0])
	kept := diskspace.ForFlush(l.diskBudget.least) / 2 // less than the leader keeps, so that its last deletions fit
	return size <= smallEntries || size <= free-kept
}

// withhold decides whether a leader keeps back a copy that a low member has already refused, and records the decision.
// The same offer would fail again, until the snapshot or the free space changes. A member that asks to give up data needs
// the offers, because they renew its question.
func (l *lowDisk) withhold(now time.Duration, to paxos.ReplicaID, standing *heardStanding, voters paxos.Members) bool {
	newest := l.snapshots.newest
	offer, last := lastOffer{newest.Slot, l.reports.of[to].FreeDisk}, l.offers[to]
	_, needed := l.reports.lowDisk(now, voters, 0)
	tooSmall := l.reports.lacksRoom(to) && offer.free < uint64(newest.Size)
	refused := standing.fresh(now) && !standing.Sound && standing.Ask == 0 && !standing.ForValues
	unchanged := offer.newest == last.newest && offer.free <= last.free
	if tooSmall && refused && unchanged && !needed {
		l.withheld = l.withheld.With(to)
		return true
	}
	l.offers[to] = offer
	return false
}

// reviewWithheld lets the core ask again for the copies that were withheld.
func (l *lowDisk) reviewWithheld(core *paxos.Core) {
	for id := range l.withheld.All() {
		core.SnapshotEnded(id)
	}
	l.withheld = 0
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
// It then names the space that the member needs to get entries again.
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
	toKeepUp := l.diskBudget.least + l.diskBudget.reserved - freeAfterCopy
	return &diskspace.Shortage{Lacking: short.Lacking, Quarantined: short.Quarantined, ToKeepUp: toKeepUp}
}
