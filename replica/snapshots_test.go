package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// logSize returns the approximate size of m's log on disk.
func (m *member) logSize() int64 {
	var n int64
	for _, rec := range m.log {
		n += recordCost(rec)
	}
	return n
}

// fill executes n commands of about 100 bytes on few keys.
func (g *rig) fill(n int) {
	g.t.Helper()
	for range n {
		g.set(fmt.Sprintf("set k%d %s%d", g.leader().machine().commands%4, strings.Repeat("v", 90), g.leader().machine().commands))
		g.run(10 * time.Millisecond)
	}
}

// When the log has outgrown the data, every member takes a snapshot and drops
// the covered log. The rest restores the same state.
func TestSnapshotWhenDue(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 4000, IdleTime: time.Hour})
	g.fill(200)
	g.run(100 * time.Millisecond)
	for _, m := range g.members {
		require.NotEmpty(t, m.snapshots)
		require.Len(t, m.snapshots, 1, "old ones are dropped")
		require.Less(t, m.logSize(), int64(12_000), "member %d", m.index)
		require.Greater(t, m.r.core.LogStart(), paxos.Slot(100))
		require.Equal(t, m.r.core.LogStart()-1, m.r.Status().Snapshot.Slot)
	}
	before := g.leader().machine().items
	for _, m := range g.members {
		m.crash()
	}
	g.startAll()
	g.run(2 * time.Second)
	g.requireConverged()
	require.Equal(t, before, g.leader().machine().items)
}

// An idle group takes a snapshot early if the log is not small compared to the
// data. It leaves a small log alone.
func TestSnapshotWhenIdle(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 40_000, IdleTime: time.Second})
	g.fill(3)
	g.run(3 * time.Second)
	require.Empty(t, g.members[1].snapshots, "not worth it")
	g.fill(80)
	require.Empty(t, g.members[1].snapshots, "not due, and busy")
	g.run(3 * time.Second)
	for _, m := range g.members {
		require.Len(t, m.snapshots, 1)
		require.Less(t, m.logSize(), int64(1000))
	}
	n := g.members[1].outputs
	slot := g.members[1].r.Status().Snapshot.Slot
	g.run(time.Minute)
	require.Equal(t, slot, g.members[1].r.Status().Snapshot.Slot, "once is enough")
	require.NotZero(t, n)
}

// An idle group measures its log by the size of the data.
func TestSnapshotWhenIdleOfManyBytes(t *testing.T) {
	g := formed(t, 3, Options{})
	for i := range 40 {
		g.set(fmt.Sprintf("set key%d %s", i, strings.Repeat("v", 1000)))
	}
	g.run(3 * time.Second)
	slot := g.leader().r.Status().Snapshot.Slot
	require.NotZero(t, slot, "by default too")
	g.fill(20) // some 4 KiB, below a quarter of the data
	g.run(3 * time.Second)
	require.Equal(t, slot, g.leader().r.Status().Snapshot.Slot, "not worth it")
	g.fill(60)
	g.run(3 * time.Second)
	require.Greater(t, g.leader().r.Status().Snapshot.Slot, slot)
	for _, m := range g.members {
		require.Less(t, m.logSize(), int64(1000))
	}
}

// The members do not all write at once. The leader is always the last.
func TestSnapshotStagger(t *testing.T) {
	for leading := range 7 {
		g := newRig(t, 7, Options{SnapshotMinBytes: 1 << 20})
		g.startAll()
		seen := map[int64]bool{}
		for i, m := range g.members {
			due := m.r.snapshots.dueAt(i == leading)
			require.GreaterOrEqual(t, due, int64(1<<20))
			require.Less(t, due, int64(2<<20))
			require.False(t, seen[due])
			seen[due] = true
		}
		for i, m := range g.members {
			if i != leading {
				require.Less(t, m.r.snapshots.dueAt(false), g.members[leading].r.snapshots.dueAt(true))
			}
		}
	}
}

// A full disk causes a warning and a later attempt. The member drops nothing.
func TestSnapshotFails(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 2000, IdleTime: time.Hour})
	m := g.leader()
	m.failSaves = true
	g.fill(30)
	require.True(t, m.said("snapshot could not be written"))
	require.Empty(t, m.snapshots)
	require.Equal(t, paxos.Slot(1), m.r.core.LogStart())
	warnings := 0
	for _, e := range m.events {
		if e.Warn {
			warnings++
		}
	}
	require.Equal(t, 1, warnings, "not tried again at once")
	m.failSaves = false
	g.run(snapshotRetry + time.Second)
	require.Len(t, m.snapshots, 1, "the uncovered log still counts")
	require.Greater(t, m.r.core.LogStart(), paxos.Slot(1))
}

func TestLogCountsAgainAfterAFailedSnapshot(t *testing.T) {
	s := snapshots{opts: &Options{SnapshotMinBytes: 1000}, machine: new(resolve(newTestMachine())), out: new(outbox)}
	s.appended(Record{Kind: RecordEntry, Slot: 1, Payload: make([]byte, 2000)})
	s.applied(1)
	require.True(t, s.urgent(false))
	for _, seconds := range []time.Duration{1, 2, 4, 8, 10, 10} {
		s.begin(&SnapshotTask{Header: SnapshotHeader{Slot: 1}})
		require.False(t, s.urgent(false))
		s.saved(0, SnapshotInfo{}, errDiskFull)
		require.True(t, s.urgent(false))
		require.False(t, s.mayBegin(seconds*time.Second-1, 1))
		require.True(t, s.mayBegin(seconds*time.Second, 1))
	}
}
