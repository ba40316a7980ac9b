package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"diskv/paxos"
)

// memberReportInterval is the time between two reports of a member to the others.
const memberReportInterval = time.Second

// memberReportTimeout is the age at which a report no longer counts.
const memberReportTimeout = 5 * memberReportInterval

// Resources describes the machine of a member. The server measures them.
type Resources struct {
	FreeDisk    uint64 // bytes that the data directory can still take; 0: not known
	LeastDisk   uint64 // --min-free-bytes: a disk with less is low
	UsedDisk    uint64 // bytes of the log, the snapshots, the value files and the quarantine; needed only while the disk is low
	MemoryLimit uint64 // --max-memory in bytes
	// EarlierMemoryLimit replaces MemoryLimit below feature level 0.3, so that the data stays small enough
	// for a roll-back; 0: no difference. If it is the larger one, the data that it has admitted keeps its room afterwards.
	EarlierMemoryLimit uint64
	// DataRoom is the largest state that the process has found room for; 0: not known. It lowers the limit of the
	// group, though not below half of MemoryLimit, for data that takes more memory than it counts.
	DataRoom uint64
	// CannotArchive means that the group has an archive, and this member cannot write it.
	CannotArchive bool
	// Quarantined means that the directory has the remains of damaged files; see [Output.DiscardQuarantine].
	Quarantined bool
}

// reports holds the newest report of every member. Some decisions need facts that the log does not hold:
// the other members' releases, clocks, digests, memory and free space. So each member tells them to all others once
// a second, and whichever member leads next knows them already. A lost report only delays a decision.
type reports struct {
	resources Resources // of this member, without the reserved disk space
	sendAt    time.Duration
	of        [paxos.MaxReplicas]heardReport
}

// heardReport is a report and the time of its arrival.
type heardReport struct {
	paxos.Report
	reportTime
	missed uint64 // bytes that a low disk has since taken in place of its sender; see [reports.chargeLowDisks]
	absent bool   // they are so many that the sender's disk no longer counts
}

// offersDisk reports whether the group may rely on the free space of a report.
func (h *heardReport) offersDisk(now time.Duration) bool { return h.counts(now) && !h.absent }

// chargeLowDisks counts an applied entry at a leader. The report of a dead member counts for seconds, and meanwhile a follower with
// a low disk takes its place in the quorum. So that report ends when the follower has got a quarter of its free space.
func (rs *reports) chargeLowDisks(bytes int, core *paxos.Core) {
	voters := core.Members().Voters
	low := voters.Where(rs.lacksRoom)
	if low == 0 {
		return
	}
	current := core.Current()
	for written := range (low & current).All() {
		for id := range (voters &^ low &^ current).All() {
			heard := &rs.of[id]
			heard.missed += uint64(bytes)
			heard.absent = heard.absent || heard.missed > rs.of[written].FreeDisk/4
		}
	}
}

// lowDisk returns a voter with a low disk, and whether the majority needs one, after each has written some more bytes.
func (rs *reports) lowDisk(now time.Duration, voters paxos.Members, more uint64) (member paxos.ReplicaID, low bool) {
	enough := 0
	for id := range voters.All() {
		switch heard := &rs.of[id]; {
		case !heard.offersDisk(now):
		case rs.lacksRoomFor(id, more):
			member, low = id, true
		default:
			enough++
		}
	}
	return member, low && enough < voters.Quorum()
}

// asksForCopy reports whether a member has last asked for a snapshot in place of its state.
func (rs *reports) asksForCopy(id paxos.ReplicaID) bool { return rs.of[id].Reload != 0 }

// lacksRoom reports whether a member has last reported a low disk.
func (rs *reports) lacksRoom(id paxos.ReplicaID) bool { return rs.lacksRoomFor(id, 0) }

func (rs *reports) lacksRoomFor(id paxos.ReplicaID, more uint64) bool {
	free := rs.of[id].FreeDisk
	return free != 0 && free < rs.resources.LeastDisk+more
}

// neededDisk returns the disk with the least free space among that of a leader and those of the majority with the most.
func (rs *reports) neededDisk(now time.Duration, voters paxos.Members, leader paxos.Members) (member paxos.ReplicaID, free uint64) {
	for i, id := range rs.byFreeDisk(now, voters) {
		if i < voters.Quorum() || leader.Has(id) {
			member, free = id, rs.of[id].FreeDisk
		}
	}
	return member, free
}

// outranked reports whether a majority of the voters has more free space than a member.
func (rs *reports) outranked(now time.Duration, voters paxos.Members, member paxos.ReplicaID) bool {
	return slices.Index(rs.byFreeDisk(now, voters), member) >= voters.Quorum()
}

// spareDisks tells a leader which followers get no entries while the majority does not need them. Their disks would fill up.
func (rs *reports) spareDisks(now time.Duration, core *paxos.Core, m *paxos.Membership, leader paxos.ReplicaID) {
	spared := rs.spared(now, m, leader)
	for id := range m.All().All() {
		core.Spare(id, spared.Has(id))
	}
}

// spared returns the members that should get no entries while the others are a majority.
func (rs *reports) spared(now time.Duration, m *paxos.Membership, leader paxos.ReplicaID) paxos.Members {
	if fuller := rs.muchFuller(now, m.Voters, paxos.Only(leader)); fuller != 0 {
		return fuller
	}
	return m.All().Where(rs.lacksRoom)
}

// muchFuller returns the voters that a majority with low disks leaves behind, because their disks are nearly full, and much fuller.
func (rs *reports) muchFuller(now time.Duration, voters, leader paxos.Members) paxos.Members {
	const nearlyFullShare = 8 // of --min-free-bytes
	if _, needsLow := rs.lowDisk(now, voters, 0); !needsLow {
		return 0
	}
	_, needed := rs.neededDisk(now, voters, leader)
	return voters.Where(func(id paxos.ReplicaID) bool {
		free := rs.of[id].FreeDisk
		return free != 0 && free < rs.resources.LeastDisk/nearlyFullShare && free < needed/4*3
	})
}

// writtenDisk is neededDisk among all voters that get entries. If the majority needs a low disk, that is each one but the much fuller ones.
func (rs *reports) writtenDisk(now time.Duration, voters, leader paxos.Members) (member paxos.ReplicaID, free uint64) {
	written := leader
	if _, needsLow := rs.lowDisk(now, voters, 0); needsLow {
		written = voters &^ rs.muchFuller(now, voters, leader)
	}
	return rs.neededDisk(now, voters, written)
}

// byFreeDisk returns the voters with recent reports, the one with the most free space first.
func (rs *reports) byFreeDisk(now time.Duration, voters paxos.Members) (heard []paxos.ReplicaID) {
	space := func(id paxos.ReplicaID) uint64 { return cmp.Or(rs.of[id].FreeDisk, math.MaxUint64) }
	for id := range voters.All() {
		if rs.of[id].offersDisk(now) {
			heard = append(heard, id)
		}
	}
	slices.SortFunc(heard, func(a, b paxos.ReplicaID) int { return cmp.Or(cmp.Compare(space(b), space(a)), cmp.Compare(a, b)) })
	return heard
}

// NeededDisk returns the fullest disk that a write needs, and its free bytes without [Replica.ReservedDisk]. Those are 0 if they are not known.
func (r *Replica) NeededDisk() (member paxos.ReplicaID, free uint64) {
	var leader paxos.Members
	if r.hasLeader {
		leader = paxos.Only(r.leader)
	}
	return r.reports.writtenDisk(r.now.Mono, r.Members().Voters, leader)
}

// LowDisk reports whether growing writes would fill a disk that the majority
// needs. In that case some member that answers has less free space than
// LeastDisk, and the members with room are no majority. A member that does not
// know its free space has room.
func (r *Replica) LowDisk() (member paxos.ReplicaID, low bool) { return r.LowDiskAfter(0) }

// LowDiskAfter is what [Replica.LowDisk] would report after each member has written some more bytes.
func (r *Replica) LowDiskAfter(bytes uint64) (member paxos.ReplicaID, low bool) {
	return r.reports.lowDisk(r.now.Mono, r.Members().Voters, bytes)
}

// ReportsLowDisk reports whether a member has last reported a low disk.
func (r *Replica) ReportsLowDisk(id paxos.ReplicaID) bool { return r.reports.lacksRoom(id) }

// MajorityWithSpace returns the voters but one whose reports since some time show no low disk. It returns none unless they are a majority.
func (r *Replica) MajorityWithSpace(except paxos.ReplicaID, since time.Duration) paxos.Members {
	voters := r.Members().Voters
	withSpace := voters.Without(except).Where(func(id paxos.ReplicaID) bool {
		heard := &r.reports.of[id]
		return heard.offersDisk(r.now.Mono) && heard.at >= since && !r.reports.lacksRoom(id)
	})
	if withSpace.Size() < voters.Quorum() {
		return 0
	}
	return withSpace
}

// SetResources tells the replica about its machine. The next report carries it.
func (r *Replica) SetResources(m Resources) {
	wasLow := r.diskBudget.low()
	m.FreeDisk = r.diskBudget.measure(m, r.values.machine, r.values.spills.Released)
	if r.diskBudget.low() && !wasLow { // the leader may send more within a second than the disk takes
		r.reports.sendAt = r.now.Mono
	}
	r.reports.resources = m
	r.lowDisk.measured(r.now.Mono)
}

// tickReports sends this member's report when it is due.
func (r *Replica) tickReports() {
	if r.now.Mono < r.reports.sendAt && !r.hasNewRoom() {
		return
	}
	r.reports.sendAt = r.now.Mono + memberReportInterval
	report := r.ownReport()
	r.reports.of[r.id.Index] = heardReport{Report: report, reportTime: reportedAt(r.now.Mono)}
	r.sendNotice(r.others())
	r.out.broadcast(r.others(), report)
	r.optionReports.send(r.now.Mono, r.others())
	r.sendStanding()
	if r.leading {
		r.reports.spareDisks(r.now.Mono, r.core, r.Members(), r.id.Index)
		r.lowDisk.reviewWithheld(r.core)
	}
	r.lowDisk.saveIfShrunk(r.now.Mono, r.Members().All(), r.core.Applied(), r.values.spills.Released)
	r.core.Unfit(r.unfit())
	r.core.Reloading(r.others().Where(r.reports.asksForCopy))
	if r.exec.whole() { // for queries, which may see no batch after a snapshot
		r.machine.limitWorkingMemory(r.workingMemory())
	}
}

// hasNewRoom reports whether the last report lacks a [Resources.DataRoom] that lowers the limit. Within one interval, clients
// could fill a small member beyond it.
func (r *Replica) hasNewRoom() bool {
	own := &r.reports.resources
	return own.DataRoom != 0 && r.memory.reported(r.id.Index) == own.MemoryLimit && r.ownMemoryLimit() < own.MemoryLimit
}

func (r *Replica) ownMemoryLimit() uint64 {
	return r.memory.ownLimit(r.Members().Voters.Has(r.id.Index), r.clock.Applied() != 0)
}

func (r *Replica) ownReport() paxos.Report {
	m := r.reports.resources
	var reloadFrom paxos.Slot
	if l := r.digests.reload; l != nil {
		reloadFrom = max(l.from, 1)
	} else if r.hasLeader {
		offered := r.diskReports.recent(r.now.Mono, r.leader).Copies.Offered
		reloadFrom = r.lowDisk.wantedCopy(r.now.Mono, offered, r.core.Applied())
	}
	return paxos.Report{Level: uint32(r.opts.Level), Clock: r.ownClock(), FreeDisk: m.FreeDisk, MemoryLimit: r.ownMemoryLimit(),
		DigestSlot: r.digests.slot, Digest: r.digests.own, Reload: reloadFrom}
}
