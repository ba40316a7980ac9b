package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
)

// storedValues is a machine with some figures.
type storedValues struct {
	cold.Machine
	stats cold.Stats
}

const snapshotOfValues = 100

func (storedValues) Active() bool         { return true }
func (storedValues) SnapshotBytes() int64 { return snapshotOfValues }
func (v storedValues) Stats() cold.Stats  { return v.stats }

func TestClaimsOnTheDiskEndInTheirOrder(t *testing.T) {
	const least, unspilled, cleaning = 800, 30, 200
	values := storedValues{stats: cold.Stats{Files: 9, Spillable: 1000 + unspilled, ColdBytes: 1000, CleaningBytes: cleaning}}
	a := diskBudget{opts: &Options{SnapshotMinBytes: 10}, machine: &machine{values: values}, logged: new(int64)}
	const low = least + unspilled + cleaning + snapshotOfValues
	for free, want := range map[uint64][3]bool{
		0:         {false, false, true},
		low + 140: {false, false, true},
		low + 139: {false, false, false},
		low + 19:  {false, true, false},
		low - 1:   {true, true, false},
	} {
		a.measure(Resources{FreeDisk: free, LeastDisk: least}, values, 0)
		require.Equal(t, want, [3]bool{a.low(), a.crowded(), a.roomy()}, "%d free", free)
	}

	stats := values.stats
	a.measure(Resources{FreeDisk: 900, LeastDisk: least}, values, 0)
	require.EqualValues(t, (900-unspilled-snapshotOfValues-least/logShare)/3, a.room(&stats, 0).Bytes, "a low disk keeps space for the writes")
	a.measure(Resources{FreeDisk: 400, LeastDisk: least}, values, 0)
	require.EqualValues(t, 400-unspilled-snapshotOfValues-least/logShare, a.room(&stats, 0).Bytes, "the snapshot and the log keep their space")
	a.measure(Resources{FreeDisk: 230, LeastDisk: least}, values, 0)
	require.Zero(t, a.room(&stats, 0).Bytes)
	require.EqualValues(t, 75-least/128, a.room(&stats, 0).LastResort, "most of the log's share, or no space would ever come back")
	require.Zero(t, a.room(&stats, 1).LastResort, "the snapshot comes first")
	stats.Cleaned += 1000
	require.Zero(t, a.room(&stats, 0).Bytes, "the measurement is older than a cleaning")
	require.True(t, a.needsBack(&values.stats, 1))
	require.Zero(t, a.room(&values.stats, 1).Bytes, "the snapshot comes first")
}

func TestACopyEndsBeforeFastWritesMakeTheDiskLow(t *testing.T) {
	const least, perSecond = 1000, 400
	a := diskBudget{opts: &Options{SnapshotMinBytes: 10}, machine: &machine{}, logged: new(int64)}
	measure := func(free uint64) { a.measure(Resources{FreeDisk: free, LeastDisk: least}, nil, 0) }
	free := uint64(10 * least)
	for measure(free); a.mayPin(); measure(free) {
		free -= perSecond
	}
	require.GreaterOrEqual(t, free, uint64(least+2*perSecond))

	for range 20 {
		free--
		measure(free)
	}
	require.True(t, a.mayPin(), "slow writes need a small margin")
}

func TestAmongLowDisksTheFullestOneGetsNoEntries(t *testing.T) {
	for free, spared := range map[uint64]bool{900: false, 500: true} {
		g := coldGroup(t, 3)
		fullest := g.followers()[0]
		for m, free := range map[*member]uint64{g.leader(): 1000, g.followers()[1]: 1000, fullest: free} {
			m.r.SetResources(Resources{FreeDisk: free, LeastDisk: 16_000})
		}
		g.run(3 * time.Second)
		g.set("set hot 1")
		g.run(time.Second)
		_, needed := g.leader().r.NeededDisk()
		require.Equal(t, !spared, needed == free, "the writes go by each disk that gets them")
		require.Equal(t, spared, fullest.r.Applied() < g.leader().r.Applied())
		require.Equal(t, spared, g.leader().r.Status().Members[fullest.r.id.Index].Behind, "it ceases to count at once")
	}
}
