package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

const undoTime = time.Minute

// flush executes a mass deletion, and returns its slot.
func (g *rig) flush() paxos.Slot {
	g.t.Helper()
	g.set(fmt.Sprint("set flush ", g.leader().machine().commands))
	return paxos.Slot(g.leader().machine().massSlot)
}

// reaches reports whether the disk of m has a snapshot before a slot, and the log in between.
func (m *member) reaches(slot paxos.Slot) bool {
	for ; slot > 0; slot-- {
		if !slices.ContainsFunc(m.log, func(rec Record) bool { return rec.Slot == slot }) {
			return false
		}
		if _, ok := m.snapshots[slot-1]; ok {
			break
		}
	}
	return true
}

func TestMassDeletionStaysUndoableForItsTime(t *testing.T) {
	for _, writes := range []int{1, 100} { // without and with an earlier snapshot
		g := formed(t, 3, Options{SnapshotMinBytes: 4000, UndoTime: undoTime})
		g.fill(writes)
		slot, end := g.flush(), g.now+undoTime
		for g.now < end-5*time.Second {
			g.fill(50)
			m := g.members[int(g.now/time.Second)%3]
			m.crash()
			m.start()
			g.run(3 * time.Second)
		}
		g.run(end - g.now - time.Second)
		for _, m := range g.members {
			require.True(t, m.reaches(slot), "member %d", m.index)
			require.Greater(t, m.r.Status().Snapshot.Slot, slot+100, "snapshots go on")
			require.LessOrEqual(t, len(m.snapshots), 2, "only the held one and the newest stay")
			require.Less(t, m.r.Status().LogBytes, int64(8000), "the held log asks for no snapshot")
		}
		g.run(undoTime/holdsPerUndoTime + 2*time.Second)
		for _, m := range g.members {
			require.Empty(t, m.holds)
			require.Len(t, m.snapshots, 1)
			require.Less(t, m.logSize(), int64(8000))
		}
	}
}

func TestReplayFindsAMassDeletionAgain(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 4000})
	m := g.leader()
	m.slowTasks = true
	slot := g.flush()
	m.crash()
	require.Empty(t, m.holds)
	m.slowTasks = false
	m.start()
	g.run(time.Second)
	g.fill(100)
	require.True(t, m.reaches(slot))
}

// Each deletion has its own time, and few snapshots serve all of them.
func TestRepeatedMassDeletions(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 3000, UndoTime: undoTime})
	m := g.leader()
	var slots []paxos.Slot
	for range 90 {
		g.fill(10)
		slots = append(slots, g.flush())
		g.run(900 * time.Millisecond)
		require.True(t, m.reaches(slots[max(len(slots)-59, 0)]))
		require.LessOrEqual(t, len(m.snapshots), holdsPerUndoTime+2)
	}
	require.False(t, m.reaches(slots[15]))
}

// writeLog appends about n bytes to the log. The data stays small.
func (g *rig) writeLog(n int64) {
	g.t.Helper()
	for range n / (4 << 10) {
		g.set(fmt.Sprint("set busy ", g.leader().machine().commands, strings.Repeat("v", 4<<10)))
	}
	g.run(time.Second)
}

// Each deletion has its own share of the log, and restarts do not renew it. The newest ones
// stay for their time under any load.
func TestHeldLogOfRoutineDeletionsIsBounded(t *testing.T) {
	const limit = heldPerMinBytes << 14
	g := formed(t, 1, Options{SnapshotMinBytes: limit / heldPerMinBytes, UndoTime: 5 * time.Minute})
	m := g.leader()
	var slots []paxos.Slot
	for range surelyHeld + 2 {
		slots = append(slots, g.flush())
		g.writeLog(limit / 6)
		m.crash()
		m.start()
		g.run(time.Second)
	}
	require.True(t, m.reaches(slots[0]))

	g.writeLog(limit / 4)
	require.False(t, m.reaches(slots[0]))
	require.True(t, m.said(EventHoldOutgrown))
	require.True(t, m.reaches(slots[1]))

	g.writeLog(2 * limit)
	require.False(t, m.reaches(slots[1]))
	require.True(t, m.reaches(slots[2]))

	g.run(6 * time.Minute)
	require.Empty(t, m.holds)
	require.Less(t, m.logSize(), int64(limit/8))
	require.Less(t, len(m.r.deletionHolds.log.ticks), 8)
}

// The log that wrote the deleted data does not count, however long it is.
func TestLongLogBeforeADeletionStays(t *testing.T) {
	const minBytes = 2 << 10
	g := formed(t, 1, Options{SnapshotMinBytes: minBytes})
	m := g.leader()
	m.failSaves = true
	g.writeLog(2 * heldPerMinBytes * minBytes)
	slot := g.flush()
	m.failSaves = false
	g.run(snapshotRetry)
	m.crash()
	m.start()
	g.run(time.Second)
	require.GreaterOrEqual(t, m.r.Status().Snapshot.Slot, slot)
	require.True(t, m.reaches(slot))
}

func TestLowDiskEndsHolds(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 4000})
	m := g.leader()
	m.r.SetResources(Resources{FreeDisk: 2 << 30, LeastDisk: 1 << 30})
	slot := g.flush()
	g.fill(100)
	require.True(t, m.reaches(slot))

	m.r.SetResources(Resources{FreeDisk: 1<<30 + holdReserve, LeastDisk: 1 << 30}) // before writes are refused
	g.run(time.Second)
	require.False(t, m.reaches(slot))
	require.True(t, m.said("no longer kept"))
	g.flush()
	require.Empty(t, m.holds)
	require.True(t, m.said("too low to keep"))
}

// A snapshot from the leader leaves a gap in the log. A deletion after it needs another hold.
func TestHoldsAroundAReceivedSnapshot(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	first := g.flush()
	g.run(time.Second)
	lagging := g.followers()[0]
	g.isolate(lagging)
	g.fill(60)
	g.heal()
	g.run(time.Second)
	require.True(t, lagging.said("snapshot installed"))
	second := g.flush()
	g.fill(60)
	require.True(t, lagging.reaches(first))
	require.True(t, lagging.reaches(second))
}

// An old leader's log has entries that were never chosen. A replay must not reach them.
func TestOverruledEntriesEndHolds(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1, MaxUnsynced: 100})
	g.flush()
	g.run(time.Second)
	old := g.leader()
	g.isolate(old)
	for i := range 40 {
		old.propose(fmt.Sprint("set never ", i))
		g.settle()
	}
	g.run(3 * time.Second)
	g.fill(30)
	g.run(time.Second)
	require.GreaterOrEqual(t, old.r.core.Last(), g.leader().r.Status().Snapshot.Slot)
	g.heal()
	g.requireConverged()
	require.True(t, old.said("snapshot installed"))
	require.Empty(t, old.holds)
	require.NotEmpty(t, g.leader().holds)
}

func TestNoIdleSnapshotWithinADeletion(t *testing.T) {
	g := formed(t, 3, Options{})
	g.fill(30)
	g.set("set shrink 1")
	g.run(4 * time.Second)
	require.Empty(t, g.leader().snapshots)
	g.run(2 * time.Second)
	require.Len(t, g.leader().snapshots, 1)
}

// deleted is a machine's last mass deletion.
type deleted struct{ slot uint64 }

func (d *deleted) MassDeletion() (slot uint64, logTime int64) { return d.slot, 0 }
func (d *deleted) Shrinking() int64                           { return 0 }

func TestDeletionsWithOneEndShareAHold(t *testing.T) {
	last, hour := &deleted{slot: 7}, int64(time.Hour)
	m := &machine{StateMachine: newTestMachine(), undoable: last}
	u := deletionHolds{opts: &Options{UndoTime: time.Hour}, machine: m, diskBudget: &diskBudget{machine: m}, out: new(outbox)}
	u.consider(0, 5)
	last.slot = 9
	u.consider(0, 8)
	require.Equal(t, []Hold{{Slot: 5, Deletion: 7, Until: hour}}, *u.out.Holds)
	require.False(t, u.expire(hour-1))
	require.True(t, u.expire(hour))
	require.Empty(t, *u.out.Holds)
}
