package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/sizing"
	"diskv/paxos"
)

func TestMemoryLimitOfAGroup(t *testing.T) {
	for name, tt := range map[string]struct {
		limits []int64
		used   int64
		want   int64
	}{
		"nobody has told a limit":                      {nil, 5, 0},
		"the only one known":                           {[]int64{70}, 5, 70},
		"the smallest":                                 {[]int64{100, 70, 90}, 5, 70},
		"the smallest is full, and the group waits":    {[]int64{100, 70, 90}, 105, 70},
		"the smallest is outgrown":                     {[]int64{100, 70, 90}, 106, 90},
		"a majority is outgrown, and the group waits":  {[]int64{70, 1000, 60}, 106, 70},
		"all are outgrown":                             {[]int64{70, 50, 60}, 1000, 60},
		"one member alone is outgrown":                 {[]int64{70}, 1000, 70},
		"of five, the two smallest may be left behind": {[]int64{10, 1000, 20, 900, 800}, 500, 800},
	} {
		majority := 2
		if len(tt.limits) == 5 {
			majority = 3
		}
		require.Equal(t, tt.want, limitOf(tt.limits, majority, tt.used, release.Second), name)
	}
}

// Every leader's batches carry the smallest limit of the members. At each slot
// all members have the same limit.
func TestMemoryLimitIsThatOfEveryMember(t *testing.T) {
	g := formed(t, 3, Options{})
	for i, m := range g.members {
		m.r.SetResources(Resources{MemoryLimit: uint64(2000 + 1000*i)})
	}
	g.run(2 * memberReportInterval)
	g.set("set a 1")
	g.run(time.Second)
	for _, m := range g.members {
		require.EqualValues(t, 1000, m.machine().limit)
		require.False(t, m.r.Outgrown())
	}
}

// The last batch may come from a time when the members had more memory.
func TestOnlyADispensableMemberIsOutgrown(t *testing.T) {
	g := formed(t, 3, Options{})
	report := func(limits ...uint64) {
		for i, m := range g.members {
			m.r.SetResources(Resources{MemoryLimit: limits[i]})
		}
		g.run(2 * memberReportInterval)
	}
	report(2000, 2000, 2000)
	g.set("set a " + strings.Repeat("v", 100))
	report(20, 2000, 2000)
	require.True(t, g.members[0].r.Outgrown())
	report(20, 20, 2000)
	require.False(t, g.members[0].r.Outgrown(), "the majority needs it")
}

func TestBatchesCarryTheWorkingMemory(t *testing.T) {
	const want int64 = sizing.MinWorking + 500
	g := newRig(t, 3, Options{})
	g.startAll()
	for i, m := range g.members {
		m.r.SetResources(Resources{MemoryLimit: uint64(2000 + 1000*i)})
		m.r.CapMemory(100)
	}
	g.run(3 * memberReportInterval)
	g.set("set a 1")
	log := g.leader().log
	e, err := ReadEntry(log[len(log)-1])
	require.NoError(t, err)
	b, err := ReadBatch(e.Value)
	require.NoError(t, err)
	require.Equal(t, want, b.WorkingMemory)
	for _, m := range g.members {
		require.Equal(t, want, m.machine().working)
	}
}

func TestCapsLowerTheLimitButNotTheRoom(t *testing.T) {
	m, voters := memory{machine: new(resolve(newTestMachine())), reports: new(reports), level: new(release.Current)}, paxos.FirstMembers(2)
	require.Zero(t, m.limit(&paxos.Membership{Voters: voters}))
	for id, limit := range []uint64{4000, 2000, 100} {
		m.reports.of[id].MemoryLimit = limit
	}
	require.EqualValues(t, 1000, m.nextBatchLimit(&paxos.Membership{Voters: voters}), "half of the smallest voter")
	m.cap = 300
	require.EqualValues(t, 300, m.nextBatchLimit(&paxos.Membership{Voters: voters}))
	require.EqualValues(t, 1000, m.room(voters))
	require.EqualValues(t, 600, m.needed(voters))
}

// cacheMachine may evict, and has 1,000 bytes.
type cacheMachine struct{ *testMachine }

func (cacheMachine) CanEvict() bool     { return true }
func (cacheMachine) LeaderEvicts() bool { return true }
func (cacheMachine) Memory() int64      { return 1000 }

func TestSurvivorWithLittleMemoryEvictsNothing(t *testing.T) {
	m := memory{machine: new(resolve(cacheMachine{newTestMachine()})), reports: new(reports), level: new(release.Current), batchLimit: 2000}
	m.reports.of[0].MemoryLimit = 1000
	require.EqualValues(t, 500, m.nextBatchLimit(&paxos.Membership{Voters: paxos.Only(0)}))
	require.Greater(t, m.nextBatchLimit(&paxos.Membership{Voters: paxos.Only(0), Joining: paxos.Only(1)}), int64(1000))
}

func TestRoomFollowsTheMemoryLimit(t *testing.T) {
	const gib = 1 << 30
	g := newRig(t, 3, Options{})
	g.startAll()
	for _, m := range g.members {
		m.r.SetResources(Resources{MemoryLimit: gib, EarlierMemoryLimit: gib / 2})
	}
	g.run(3 * memberReportInterval)
	g.set("set a 1")
	g.run(2 * memberReportInterval)
	g.set("set a 2")
	require.Equal(t, sizing.Room(gib, release.Current), g.leader().machine().limit)
}

func TestMeasuredRoomLowersTheLimitToAQuarterAtMost(t *testing.T) {
	const gib = 1 << 30
	m := memory{reports: new(reports), level: new(release.RoomForData)}
	for measured, want := range map[uint64]int64{0: m.roomOf(gib), 2 * gib: m.roomOf(gib), 600 << 20: 600 << 20, 1: gib / 4} {
		m.reports.resources = Resources{MemoryLimit: gib, DataRoom: measured}
		require.Equal(t, want, m.roomOf(m.ownLimit(true, true)))
		require.EqualValues(t, gib, m.ownLimit(false, true), "a joining member")
	}
	m.reports.resources = Resources{MemoryLimit: sizing.LeastHeld / 2, DataRoom: 1}
	require.EqualValues(t, sizing.LeastHeld/2, m.ownLimit(true, true), "a member that cannot hold its limit keeps half for the data")
}

func TestALowerDefaultLeavesTheDataItsRoom(t *testing.T) {
	voters := paxos.Only(0)
	m := memory{machine: new(resolve(cacheMachine{newTestMachine()})), reports: new(reports), level: new(release.Second), batchLimit: 2000}
	m.reports.resources = Resources{MemoryLimit: 600, EarlierMemoryLimit: 4000}
	room := func() int64 {
		m.reports.of[0].MemoryLimit = m.ownLimit(true, true)
		require.False(t, m.outgrewSelf(voters))
		return m.room(voters)
	}
	require.EqualValues(t, 2000, room())
	*m.level = release.RoomForData
	require.EqualValues(t, 1125, room(), "the data and an eighth")
	m.batchLimit = 1010
	require.EqualValues(t, 1010, room(), "growing data does not raise it")
}

func TestHeavyDataBelowHalfKeepsItsWorkingMemory(t *testing.T) {
	const gib = 1 << 30
	g := newRig(t, 3, Options{})
	g.startAll()
	for i, m := range g.members {
		m.r.SetFlags(groupopt.Flags{})
		m.r.SetResources(Resources{MemoryLimit: uint64(gib << i), DataRoom: 600 << 20})
	}
	g.run(5 * memberReportInterval)
	for _, m := range g.members {
		room, _ := m.r.MemoryBounds()
		require.EqualValues(t, 600<<20, room)
		require.Equal(t, sizing.Room(gib, release.RoomForData), m.r.Status().RoomByFlags, "no flag has lowered the limit")
		require.InDelta(t, sizing.MinWorking+gib/4, m.r.workingMemory(), 8)
	}
}

func TestTheFirstLowerRoomIsReportedAtOnce(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.startAll()
	own := Resources{MemoryLimit: sizing.LeastHeld}
	for _, m := range g.members {
		m.r.SetResources(own)
	}
	g.run(5 * memberReportInterval)
	m := g.members[0]
	m.r.reports.sendAt = m.r.now.Mono + memberReportInterval
	own.DataRoom = 48 << 20
	m.r.SetResources(own)
	g.run(memberReportInterval / 10)
	room, _ := m.r.MemoryBounds()
	require.EqualValues(t, own.DataRoom, room)
}

func TestLowDiskAfterMoreBytes(t *testing.T) {
	g := formed(t, 3, Options{})
	for i, m := range g.members {
		m.r.SetResources(Resources{LeastDisk: 100, FreeDisk: uint64(1000 * (i + 1))})
	}
	g.run(2 * memberReportInterval)
	for bytes, want := range map[uint64]bool{0: false, 1900: false, 1901: true} {
		_, low := g.leader().r.LowDiskAfter(bytes)
		require.Equal(t, want, low, bytes)
	}
}
