package spill

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/replica/internal/fakecold"
	"diskv/replica/internal/fetch"
)

type rig struct {
	*Scheduler
	m    *fakecold.Machine
	jobs []cold.Job
}

func newRig() *rig {
	g := &rig{m: fakecold.New()}
	run, warn := func(j cold.Job) { g.jobs = append(g.jobs, j) }, func(string, ...any) {}
	g.Scheduler = New(fetch.New(fetch.Outbox{Run: run, Warn: warn}), run, warn)
	g.Use(g.m)
	g.fetcher.Use(g.m)
	return g
}

// turn lets some time pass, and completes all jobs.
func (g *rig) turn(after time.Duration) {
	g.fetcher.Now += after
	for g.Step(); len(g.jobs) > 0; g.Step() {
		j := g.jobs[0]
		g.jobs = g.jobs[1:]
		j.Work()
		if taken := g.Done(j); !taken {
			g.fetcher.Done(j)
		}
	}
}

func TestWritesWaitOnlyWhileMemoryIsFull(t *testing.T) {
	g := newRig()
	require.False(t, g.Due())
	g.m.Level = cold.Due
	g.Step()
	require.False(t, g.HoldsWrites())
	g.m.Level = cold.Full
	require.True(t, g.HoldsWrites())
	require.False(t, g.Stuck())
	g.fetcher.Now += hungAfter
	require.True(t, g.Stuck())

	g.turn(0)
	g.m.Level = cold.Full
	require.False(t, g.HoldsWrites(), "writes get a turn between two spills")
	require.Equal(t, 1, g.m.Spills)
}

func TestFailedSpillIsRepeatedAfterAPause(t *testing.T) {
	g := newRig()
	g.m.Level = cold.Full
	g.m.Next.Err = errors.New("input/output error")
	for range 8 {
		g.turn(firstPause)
	}
	require.EqualValues(t, 4, g.Failures)
	require.True(t, g.Stuck())
	g.turn(0)
	require.True(t, g.PrepareSnapshot())

	g.m.Next.Err = nil
	g.turn(longestPause)
	require.NoError(t, g.Err)
	require.False(t, g.HoldsWrites())
}

func TestSpillPrecedesEachSnapshot(t *testing.T) {
	g := newRig()
	g.m.Next = cold.Result{Released: 7, ReleasedDamaged: true}
	for i, saved := range []bool{false, true} {
		require.False(t, g.PrepareSnapshot())
		g.turn(0)
		require.True(t, g.PrepareSnapshot())
		require.Equal(t, i+1, g.m.Spills)
		require.Equal(t, Garbage{7, true}, g.Garbage)
		g.SnapshotBegun()
		g.SnapshotEnded(saved)
		g.turn(0)
	}
	require.Zero(t, g.Garbage)
}

func TestSpillFollowsARepair(t *testing.T) {
	g := newRig()
	file := g.m.Put("k", "value")
	file.Rot()
	g.m.Level = cold.Due
	for range 600 {
		g.m.Next.Damaged = []*cold.Fetch{g.m.Fetch("k")}
		g.turn(time.Second)
	}
	require.InDelta(t, 18, g.m.Spills, 2, "a lost value causes few walks")
	require.Equal(t, []string{"k"}, g.fetcher.LostKeys())

	g.m.Next.Damaged = []*cold.Fetch{g.m.Fetch("k")}
	g.fetcher.Release(&g.damaged)
	g.m.Pinned[g.m.Fetch("k").Ref] = "value"
	g.turn(longestRepairPause)
	require.Equal(t, "value", string(file.Bytes))
	spills := g.m.Spills
	g.turn(rest)
	require.Equal(t, spills+1, g.m.Spills)
	g.turn(time.Hour)
	require.Equal(t, spills+1, g.m.Spills)
	require.Empty(t, g.m.Pinned)
	require.Empty(t, g.fetcher.LostKeys())
}

func TestRepairsEndWithTheLastFile(t *testing.T) {
	g := newRig()
	g.m.Put("k", "value")
	g.m.Level = cold.Due
	g.m.Next.Damaged = []*cold.Fetch{g.m.Fetch("k")}
	g.turn(time.Second)
	require.NotEmpty(t, g.m.Pinned)
	g.m.Off = true
	g.turn(time.Second)
	require.Empty(t, g.m.Pinned)
}

func TestSpillOfAnEarlierMachineEndsWithoutAResult(t *testing.T) {
	g := newRig()
	g.m.Level = cold.Due
	g.m.Next.Released = 7
	g.Step()
	g.Use(fakecold.New())
	g.turn(0)
	require.Equal(t, cold.Calm, g.m.Level)
	require.Zero(t, g.Released)
}
