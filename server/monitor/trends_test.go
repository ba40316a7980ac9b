package monitor

import (
	"encoding/json"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

func TestTrendsCoverTheirPeriodsAndKeepPeaks(t *testing.T) {
	var all trends
	all.begin(&reading{at: time.Unix(0, 0)})
	const end = 25 * 3600
	for s := uint64(100); s <= end; s += 100 {
		var gauges point
		if s == end-100 {
			gauges[columnAbsent] = 1
		}
		all.take(&reading{at: time.Unix(int64(s), 0), writes: 7 * s, forwardedWrites: 2 * s}, gauges)
	}
	for i, p := range periods {
		require.Equal(t, end-p.length, int64(all.points(i)[0][columnTime]))
	}
	day := all.points(3)
	require.Len(t, day, 289)
	require.Equal(t, point{columnTime: end, columnWrites: 5, columnAbsent: 1}, day[288])

	all.take(&reading{at: time.Unix(600, 0)}, point{})
	require.Len(t, all.points(3), 1, "after the clock went back")
}

func TestChartCombinesMembersAndRemembersFailedOnes(t *testing.T) {
	one := []point{{columnTime: 1}, {columnTime: 900, columnReads: 2, columnSyncP99: 30}, {columnTime: 1000}}
	c := newChart(periods[0], time.Unix(1000, 0))
	c.add(one)
	c.add([]point{{columnTime: 900, columnReads: 5, columnSyncP99: 40}})
	require.Equal(t, []point{{columnTime: 900, columnReads: 7, columnSyncP99: 40}}, c.points())
	later := newChart(periods[0], time.Unix(1000, 0))
	later.add(one)
	later.keep(c.points())
	require.Equal(t, c.points(), later.points())
}

func TestGroupCountsEachEvictionOnceAndOutlastsAReset(t *testing.T) {
	h := history{metrics: newTestMetrics(), last: reading{at: time.Unix(0, 0)}}
	var all trends
	all.begin(&h.last)
	for i, now := range []struct {
		leads         bool
		hits, evicted int64
	}{{false, 4, 100}, {true, 10, 103}, {true, 0, 0}, {true, 5, 2}, {false, 5, 50}} {
		s := node.Status{Hits: now.hits, Misses: int64(i), Evicted: now.evicted,
			Membership: new(paxos.Membership)}
		if now.leads {
			s.Members = []replica.MemberStatus{}
		}
		h.take(time.Unix(int64(i+1), 0), &s)
		all.take(&h.last, point{})
	}
	l := all.load()
	require.Equal(t, []float64{15, 4, 5}, []float64{l.Hits, l.Misses, l.Evicted})
}

// Release 0.1 has 14 columns.
func TestPointsOfTheFirstReleaseAreUnderstood(t *testing.T) {
	var points []point
	require.NoError(t, json.Unmarshal([]byte("[[1,2,0,0,0,3,0,0,0,0,0,0,0,4]]"), &points))
	require.Equal(t, []point{{columnTime: 1, columnReads: 2, columnData: 3, columnAbsent: 4}}, points)
}

func TestVisitorsShareOneRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cached[int]
		for round := range 3 {
			var visitors sync.WaitGroup
			for range 20 {
				visitors.Go(func() { _, _ = c.get(time.Second, func(old int) (int, error) { return old + 1, nil }) })
			}
			visitors.Wait()
			require.Equal(t, round+1, c.value)
			time.Sleep(time.Second) // simulated
		}
	})
}
