package replica

import (
	"cmp"
	"math"
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/paxos"
)

// memory decides how large the state may grow. All members must refuse the same writes, so none can go by its own
// memory. Without a limit, the smallest member would run out of memory at a chosen slot, and again at
// each restart. So the leader derives one limit from the members' reports, and puts it into each batch.
type memory struct {
	machine    *machine
	reports    *reports
	level      *release.Level // of the group
	batchLimit int64          // of the last batch applied
	cap        int64          // see [Replica.CapMemory]
}

// limitOf returns the largest state for which a majority has room. It ignores
// members that the state has outgrown, as long as a majority remains. limits
// has the limits of the members that have reported one.
func limitOf(limits []int64, majority int, used int64, level release.Level) int64 {
	if len(limits) == 0 {
		return 0
	}
	slices.SortFunc(limits, func(a, b int64) int { return cmp.Compare(b, a) })
	fit := len(limits)
	for fit > 0 && sizing.Outgrown(used, limits[fit-1], level) {
		fit--
	}
	return limits[min(max(fit, majority), len(limits))-1]
}

// resident returns the part of the state that needs room. With values on disk, only a cap limits the whole.
func (m *memory) resident() int64 { return m.machine.Memory() - m.spared() }

func (m *memory) spared() int64 {
	if m.machine.values == nil {
		return 0
	}
	return m.machine.values.Spared()
}

// roomOf returns the largest state for a member's --max-memory.
func (m *memory) roomOf(maxMemory uint64) int64 { return sizing.Room(int64(maxMemory), *m.level) }

// room returns the largest state for which the members have room, or 0 if none has a limit.
func (m *memory) room(voters paxos.Members) int64 {
	return m.roomBy(voters, m.reported)
}

func (m *memory) reported(id paxos.ReplicaID) uint64 { return m.reports.of[id].MemoryLimit }

// roomByFlags is room for the whole --max-memory of each member, as if no data took more memory than it counts.
func (m *memory) roomByFlags(voters paxos.Members, options *optionReports) int64 {
	return m.roomBy(voters, func(id paxos.ReplicaID) uint64 { return max(m.reported(id), options.of[id].maxMemory) })
}

// roomBy is room for some --max-memory of each member.
func (m *memory) roomBy(voters paxos.Members, maxMemory func(paxos.ReplicaID) uint64) int64 {
	limits := m.appendRooms(make([]int64, 0, paxos.MaxReplicas), voters, maxMemory)
	return limitOf(limits, voters.Quorum(), m.resident(), *m.level)
}

// appendRooms appends the room of each voter that has a limit.
func (m *memory) appendRooms(limits []int64, voters paxos.Members, maxMemory func(paxos.ReplicaID) uint64) []int64 {
	for id := range voters.All() {
		if limit := maxMemory(id); limit != 0 {
			limits = append(limits, m.roomOf(limit))
		}
	}
	return limits
}

// nextBatchLimit returns the limit on the state that a leader puts into a batch.
func (m *memory) nextBatchLimit(members *paxos.Membership) int64 {
	switch u := m.machine.uncapped; {
	case u != nil && u.IgnoresCap():
		return m.room(members.Voters)
	case m.machine.leaderEvicts():
		return lowerLimit(m.sparingData(members), m.cap)
	}
	return m.capped(m.sparingData(members))
}

// limit returns the limit on the data of clients.
func (m *memory) limit(members *paxos.Membership) int64 {
	room := m.sparingData(members)
	if m.spared() > 0 {
		room = sizing.Capacity(room, m.machine.Memory(), m.resident())
	}
	return m.capped(room)
}

// capped lowers a limit to the cap of the group.
func (m *memory) capped(limit int64) int64 {
	if c := m.machine.capped; c != nil {
		limit = lowerLimit(limit, c.MemoryCap())
	}
	return lowerLimit(limit, m.cap)
}

// keptShare is the divisor of the data that gives the room above it which no eviction claims.
const keptShare = 8

// sparingData returns the room, but raises one that has fallen below the data of a cache. One member that restarts with too
// little memory would otherwise make the whole group evict. The limit falls only if it falls at all
// voters, or by the group's own cap.
func (m *memory) sparingData(members *paxos.Membership) int64 {
	voters := members.Voters
	room, cache := m.room(voters), m.machine.evicting
	if cache == nil || room == 0 || m.batchLimit != 0 && m.batchLimit <= room || !cache.CanEvict() {
		return room
	}
	used := m.resident()
	if m.batchLimit == 0 && used <= room+room/(4*keptShare) { // after a snapshot, a full cache looks the same
		return room
	}
	if waitsAlone(members) {
		voters |= members.Joining
	}
	largest := int64(0)
	for id := range voters.All() {
		largest = max(largest, cmp.Or(m.roomOf(m.reports.of[id].MemoryLimit), math.MaxInt64))
	}
	return max(room, lowerLimit(m.batchLimit, min(largest, used+used/keptShare)))
}

// needed returns the --max-memory that a new member needs.
func (m *memory) needed(voters paxos.Members) int64 {
	used := m.resident()
	wanted := m.capped(0)
	if m.spared() > 0 {
		wanted = 0 // the cap counts the values on disk too
	}
	return sizing.Needed(lowerLimit(max(used, cmp.Or(wanted, used+used/keptShare)), m.room(voters)), *m.level)
}

// outgrewSelf reports whether the group has continued with a state that is too large for this member.
func (m *memory) outgrewSelf(voters paxos.Members) bool {
	own := m.roomOf(max(m.reports.resources.MemoryLimit, m.ownLimit(true, true)))
	return own != 0 && min(m.batchLimit, m.capped(m.room(voters))) > own && sizing.Outgrown(m.resident(), own, *m.level)
}

// ownLimit returns the --max-memory that this member reports. A member that does not vote yet reports the whole
// of it, because the leader compares that with the need of the group. begun means that the group has applied a batch.
func (m *memory) ownLimit(votes, begun bool) uint64 {
	own := &m.reports.resources
	switch {
	case *m.level < release.RoomForData && begun:
		return cmp.Or(own.EarlierMemoryLimit, own.MemoryLimit)
	case *m.level < release.RoomForData || !votes:
		return own.MemoryLimit
	}
	limit := own.MemoryLimit
	if own.DataRoom != 0 {
		room := max(int64(own.DataRoom), sizing.LeastRoom(int64(limit)))
		limit = min(limit, uint64(sizing.Needed(room, *m.level)))
	}
	return max(limit, uint64(sizing.Needed(m.inheritedRoom(), *m.level)))
}

// inheritedRoom returns the part of the room of level 0.2 that the data uses. The default of --max-memory may be far lower
// now, and the rise of the level must not make a group evict or refuse for that. It never exceeds the last limit, so the
// data cannot push it up.
func (m *memory) inheritedRoom() int64 {
	earlier := sizing.Room(int64(m.reports.resources.EarlierMemoryLimit), release.Second)
	if earlier == 0 {
		return 0
	}
	used := m.resident()
	return min(earlier, used+used/keptShare, cmp.Or(m.batchLimit, used))
}

// lowerLimit returns the lower of two limits, of which 0 means none.
func lowerLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// MemoryBounds returns the largest state for which the members have room, and the group's own cap on it, in
// bytes. 0 means none.
func (r *Replica) MemoryBounds() (room, configured int64) {
	return r.memory.room(r.Members().Voters), r.memory.capped(0)
}

// RoomByFlags returns the room of [Replica.MemoryBounds] as if no data took more memory than it counts.
func (r *Replica) RoomByFlags() int64 {
	return r.memory.roomByFlags(r.Members().Voters, &r.optionReports)
}

// MemoryNeeded returns the --max-memory that a new member needs. With less it would lower the limit of
// the group below its data or its cap.
func (r *Replica) MemoryNeeded() int64 { return r.memory.needed(r.Members().Voters) }

// wouldHarm reports whether a joining member must not count yet, for lack of memory or of the archive.
func (r *Replica) wouldHarm(id paxos.ReplicaID) bool {
	limit := int64(r.reports.of[id].MemoryLimit)
	return limit != 0 && limit < r.MemoryNeeded() || r.optionReports.wouldEndArchive(r.now.Mono, id)
}

// workingMemory returns the working memory that a leader puts into a batch, or 0 if the group's
// batches have none. Caps do not lower it: they limit the data, not the process.
func (r *Replica) workingMemory() int64 {
	if r.machine.bounded == nil || r.levels.group < release.WorkingMemoryInBatches {
		return 0
	}
	voters, used := r.Members().Voters, r.machine.Memory()
	// Heavy data lowers the reported limits. That counts here only above half, so that no command fails which level 0.2 has run.
	room := r.memory.roomByFlags(voters, &r.optionReports)
	if used > sizing.Needed(room, r.levels.group)/2 {
		room = r.memory.room(voters)
	}
	return sizing.Working(room, used, r.levels.group)
}

// CapMemory lowers the limit on the state while this member leads. 0 removes the cap.
func (r *Replica) CapMemory(bytes int64) { r.memory.cap = bytes }

// Outgrown reports whether the group has continued with a state that is too
// large for this member. The group never does that to a member that the
// majority needs.
func (r *Replica) Outgrown() bool { return r.hasLeader && r.memory.outgrewSelf(r.Members().Voters) }

// Memory returns the logical size of the state and its limit, in bytes. The
// limit is 0 if there is none.
func (r *Replica) Memory() (used, limit int64) {
	return r.machine.Memory(), r.memory.limit(r.Members())
}
