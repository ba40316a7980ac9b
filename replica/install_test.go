package replica

import (
	"strings"
	"testing"
	"time"

	"diskv/replica/internal/transfer"

	"github.com/stretchr/testify/require"
)

// droppingMachine counts its calls of DropKeys.
type droppingMachine struct {
	*testMachine
	drops int
}

func (m *droppingMachine) DropKeys() { m.drops++ }

// loadingMember returns a member whose next task is the load of a snapshot, and its old machine.
func loadingMember(t *testing.T) (*rig, *member, *droppingMachine) {
	t.Helper()
	g, _, m := laggard(t)
	old := &droppingMachine{testMachine: m.machine()}
	m.r.machine, m.slowTasks = resolve(old), true
	g.heal()
	for range 100 {
		require.Zero(t, old.drops, "the file is not verified yet")
		g.run(20 * time.Millisecond)
		tasks := m.tasks
		m.tasks = nil
		for _, task := range tasks {
			task()
		}
		if m.carryOut(); m.r.Loading() {
			break
		}
	}
	require.Equal(t, 1, old.drops)
	return g, m, old
}

func TestAMemberDropsItsStateBeforeItLoadsASnapshot(t *testing.T) {
	g, m, old := loadingMember(t)
	commands := old.commands
	g.fill(5)
	g.run(2 * transfer.Timeout)
	require.True(t, m.r.Paused())
	require.False(t, m.r.Serves())
	m.r.ReadStale("stale", []byte("get k1"), &Allowance{Bytes: 1})
	m.carryOut()
	require.Equal(t, NotLeader, m.outcome("stale"))

	m.slowTasks = false
	g.run(3 * time.Second)
	g.requireConverged()
	require.False(t, m.r.Paused())
	require.Equal(t, commands, old.commands)
}

func TestAFailedLoadEndsTheProcess(t *testing.T) {
	_, m, _ := loadingMember(t)
	m.r.SnapshotWritten(0, nil, errDiskFull)
	require.ErrorIs(t, m.r.Output().Outdated, errDiskFull)
}

func TestTheBrakeDelaysWritesButNoReads(t *testing.T) {
	g := formed(t, 3, Options{RequestTimeout: longestBrake / 2})
	lead, large := g.leader(), "set a "+strings.Repeat("v", 10_000)
	lead.r.SlowWrites(1000)
	g.set(large)
	lead.propose("set b 1")
	lead.read("read", "get a")
	g.run(longestBrake * 3 / 4)
	require.Equal(t, Done, lead.outcome("read"))
	require.Zero(t, lead.outcome("set b 1"), "it has neither run nor timed out")
	g.run(longestBrake / 2)
	require.Equal(t, Done, lead.outcome("set b 1"))
	lead.r.SlowWrites(0)

	slow := g.followers()[0]
	slow.r.SlowWrites(1000)
	g.set(large + "w")
	g.set("set c 1")
	g.run(longestBrake / 2)
	require.NotContains(t, slow.machine().items, "c")
	slow.r.SlowWrites(0)
	g.run(100 * time.Millisecond)
	g.requireConverged()
}
