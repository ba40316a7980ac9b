package idle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/collector"
)

func TestOneReleaseFollowsEachLoad(t *testing.T) {
	const mib = 1 << 20
	var j judge
	var s sample
	// releases returns the intervals with a release, among so many with the same change.
	releases := func(intervals int, change func()) (at []int) {
		for i := range intervals {
			change()
			if j.due(s) {
				j.released(s.Heap)
				at = append(at, i+1)
			}
		}
		return at
	}
	load := func() { s.activity, s.Allocated, s.data = s.activity+1000, s.Allocated+10*mib, s.data+10*mib }
	heartbeats := func() { s.Allocated += mib / 16 }

	require.Empty(t, releases(1000, heartbeats))
	require.Empty(t, releases(10, load))
	require.Empty(t, releases(calmIntervals-1, heartbeats), "a pause")
	require.Empty(t, releases(1, load))
	require.Equal(t, []int{calmIntervals}, releases(1000, heartbeats))

	require.Empty(t, releases(1, load))
	s.saving = true
	require.Empty(t, releases(10, heartbeats))
	s.saving = false
	require.Equal(t, []int{1}, releases(1000, heartbeats), "after the snapshot")

	s.data = 0
	require.Equal(t, []int{1}, releases(1000, heartbeats), "after FLUSHALL")

	trickle := func() { s.activity, s.Allocated = s.activity+5, s.Allocated+5*mib }
	require.Equal(t, []int{1, 1 + restIntervals}, releases(1+restIntervals, trickle), "a few large requests a second")

	s.Live = 10_000 * mib
	require.Empty(t, releases(1, load))
	require.Empty(t, releases(1000, heartbeats), "little garbage in a large heap")
}

func TestHugePagesNeedALoadAndSpareMemory(t *testing.T) {
	roomy, full := collector.Usage{Capacity: 1 << 30, Live: 300 << 20}, collector.Usage{Capacity: 1 << 30, Live: 700 << 20}
	var j judge
	j.due(sample{activity: 1000})
	require.True(t, j.wantsHugePages(roomy))
	require.False(t, j.wantsHugePages(full))
	j.due(sample{activity: 1000})
	require.False(t, j.wantsHugePages(roomy))
}

func TestLookupsIncludeTheWritesOfOtherMembers(t *testing.T) {
	before := sample{activity: 10, logBytes: 1000 * bytesPerWrite}
	require.EqualValues(t, 505, sample{activity: 15, logBytes: 1500 * bytesPerWrite}.lookupsSince(before))
	require.EqualValues(t, 5, sample{activity: 15}.lookupsSince(before), "a snapshot has covered the log")
}

func TestADefragmentationFollowsTheLossOfMuchData(t *testing.T) {
	var j judge
	shrinks := func(data int64, saving bool) bool { return j.noteShrinking(sample{data: data, saving: saving}, 1600) }
	require.False(t, shrinks(1000, false))
	require.False(t, shrinks(850, false))
	require.False(t, shrinks(700, true), "the snapshot keeps the old values")
	require.True(t, shrinks(700, false))
	require.False(t, shrinks(700, false))
	require.True(t, shrinks(100, false))
	require.False(t, shrinks(10, false))
}
