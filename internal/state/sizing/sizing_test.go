package sizing

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

const (
	mib, gib = 1 << 20, 1 << 30
	now      = release.RoomForData
)

func TestRoom(t *testing.T) {
	require.EqualValues(t, 512*mib, Room(gib, release.Second))
	require.EqualValues(t, 742, Room(gib, now)/mib)
	require.InDelta(t, 0.8, float64(Room(64*gib, now))/(64*gib), 0.01)
	for limit := int64(1000); limit < 1<<50; limit += limit/7 + 1 {
		for _, level := range []release.Level{release.Second, now} {
			room := Room(limit, level)
			require.GreaterOrEqual(t, room, limit/2)
			require.LessOrEqual(t, Needed(room, level), limit)
			require.GreaterOrEqual(t, Room(Needed(limit, level), level), limit)
			require.True(t, Outgrown(limit/10*9+64*mib, room, level), "the member leaves before its memory ends")
			require.False(t, Outgrown(limit/4*3-2, room, level), "data that 0.2 has tolerated")
		}
	}
}

func TestWorkingMemoryIsWhatTheDataLeavesFree(t *testing.T) {
	const quarter = MinWorking + gib/4
	require.EqualValues(t, quarter, Working(gib/2, gib/2, release.Second))
	room := Room(gib, now)
	require.InDelta(t, quarter, Working(room, 0, now), 8)
	require.InDelta(t, quarter, Working(room, gib/2-8, now), 8)
	require.InDelta(t, Reserve(gib, room), Working(room, room, now), 8)
	require.EqualValues(t, 121, Reserve(gib, room)/mib)
	require.Greater(t, Working(room, gib, now), int64(MinWorking))
	require.EqualValues(t, MinWorking, Working(0, gib, now), "no member has told its limit")
}

func TestASmallMemberGivesOnlyTheWorkingMemoryThatItHas(t *testing.T) {
	room := Room(LeastHeld, release.Current)
	require.EqualValues(t, 60*mib, Working(room, 0, release.Current))
	require.EqualValues(t, 32*mib, Working(room, room, release.Current))
	require.EqualValues(t, 96*mib, Working(room, room, release.Fifth))
}

func TestCapacityIsBelowTheDataExactlyAboveTheRoom(t *testing.T) {
	const room, data = 100 << 30, 3000 << 30
	require.Equal(t, 2*int64(data), Capacity(room, data, room/2))
	require.Equal(t, int64(data), Capacity(room, data, room))
	require.Less(t, Capacity(room, data, room+1), int64(data))
	require.Equal(t, int64(room), Capacity(room, data, data))
	require.Zero(t, Capacity(0, data, room), "no limit")
}

func TestFreeHeapTakesAFullGroupOfTheSameSize(t *testing.T) {
	for maxMemory := int64(LeastHeld); maxMemory < 1<<40; maxMemory += maxMemory / 2 {
		room := Room(maxMemory, release.Current)
		heap := FreeHeap(room, room, 0)
		require.Greater(t, heap, room)
		require.Less(t, heap, maxMemory-maxMemory/8)
		require.InEpsilon(t, heap/2, FreeHeap(room, room/2, room/4), 0.001, "heavy data fills half of the lowered room")
	}
	require.Zero(t, FreeHeap(LeastHeld/4, LeastHeld/4, 0))
	require.Zero(t, FreeHeap(0, 0, 0))
}
