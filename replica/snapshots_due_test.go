package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// muchWork is the work of a command that takes 50 ms. The default options allow 22 of them between
// the snapshots of a follower, and 34 at a leader.
const muchWork = 50e6

// costly lets every command of a group cost some work.
func (g *rig) costly(work int64) {
	for _, m := range g.members {
		m.machine().cost = work
	}
}

// uncovered returns the number of commands that a restart of m would repeat.
func (m *member) uncovered() int {
	covered := 0
	if f, ok := m.snapshots[m.r.Status().Snapshot.Slot]; ok {
		covered = loadImage(f.data).commands
	}
	return m.machine().commands - covered
}

func (m *member) snapshotsTaken() (n int) {
	for _, e := range m.events {
		if e.Text == "snapshot taken" {
			n++
		}
	}
	return n
}

func TestSnapshotsFollowWork(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: time.Hour})
	g.costly(muchWork)
	for range 200 {
		g.fill(1)
		for _, m := range g.members {
			require.Less(t, m.uncovered(), 40)
		}
	}
	for _, m := range g.members {
		require.Less(t, m.snapshotsTaken(), 10)
	}
}

func TestIdleSnapshotFollowsWork(t *testing.T) {
	g := formed(t, 1, Options{})
	g.costly(muchWork)
	g.set("set k 1")
	for i := range 100 {
		g.leader().read(fmt.Sprint(i), "get k")
		g.run(10 * time.Millisecond)
	}
	require.Empty(t, g.leader().snapshots, "a restart repeats no query")
	g.set("set k 2")
	g.set("set k 3")
	g.run(time.Second)
	require.Zero(t, g.leader().uncovered())
}

// A larger state takes longer to write and to load, so it allows more work.
func TestWorkMustOutgrowTheData(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 1000, IdleTime: time.Hour})
	m := g.leader()
	g.set("set large " + strings.Repeat("v", 1<<20))
	m.r.TakeSnapshot()
	g.run(time.Second)
	taken := m.snapshotsTaken()
	g.costly(1 << 20)
	g.fill(workPerByte)
	require.Equal(t, taken, m.snapshotsTaken())
	g.fill(workPerByte)
	require.Equal(t, taken+1, m.snapshotsTaken())
}

func TestSnapshotsFollowGrowth(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 4000, IdleTime: time.Hour})
	m := g.leader()
	for i := range 200 {
		g.set(fmt.Sprint("set k", i, " ", strings.Repeat("v", 1000)))
		require.LessOrEqual(t, m.uncovered(), max(35, i/4+3))
	}
	require.Less(t, m.snapshotsTaken(), 10)

	m.r.TakeSnapshot()
	g.run(time.Second)
	m.crash()
	m.start()
	g.run(time.Second)
	taken := m.snapshotsTaken()
	for i := range 40 {
		g.set(fmt.Sprint("set k", i, " ", strings.Repeat("w", 1000)))
	}
	require.Equal(t, taken, m.snapshotsTaken(), "loaded data is no growth")
}

// The work stays counted through a failed snapshot and through a restart.
func TestWorkOfAReplayCounts(t *testing.T) {
	g := formed(t, 1, Options{IdleTime: time.Hour})
	m := g.leader()
	g.costly(muchWork)
	m.failSaves = true
	g.fill(50)
	m.failSaves = false
	g.run(snapshotRetry)
	require.Zero(t, m.uncovered())

	m.slowTasks = true
	g.fill(50)
	m.crash()
	m.slowTasks, m.cost = false, muchWork
	m.start()
	g.run(time.Second)
	require.LessOrEqual(t, m.uncovered(), 1)
}

// Two commands fill a turn. After one slot with a single command, each turn of a follower with
// a backlog would end in the middle of a slot.
func TestBacklogDoesNotPostponeSnapshots(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: time.Hour})
	lagging := g.followers()[0]
	g.isolate(lagging)
	g.set("set single 1")
	for i := range 300 {
		g.leader().propose(fmt.Sprint("set a ", i), fmt.Sprint("set b ", i))
		g.settle()
	}
	lagging.machine().cost = 5 << 20
	g.heal()
	for lagging.machine().commands < 500 {
		g.run(10 * time.Millisecond)
	}
	require.Less(t, lagging.uncovered(), 300)
}

// A slow fsync makes a member look idle while its last entry is undecided. That entry keeps its whole segment on disk.
func TestIdleMemberFreesTheSegmentThatAnUndecidedEntryHasKept(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: 100 * time.Millisecond})
	leader := g.leader()
	g.set("set k " + strings.Repeat("x", 100_000))
	for _, m := range g.followers() {
		m.slow = true
	}
	leader.propose("set last v")
	g.run(150 * time.Millisecond)
	require.Equal(t, leader.r.core.Last()-1, leader.r.snapshots.newest.Slot)
	for _, m := range g.followers() {
		m.slow = false
	}
	g.run(time.Second)
	require.Equal(t, leader.r.core.Last(), leader.r.snapshots.newest.Slot)
}
