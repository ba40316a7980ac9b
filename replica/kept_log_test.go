package replica

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// spilledGroup returns a group whose data is all in value files, and far larger than the log at which a snapshot is due.
func spilledGroup(t *testing.T) *rig {
	t.Helper()
	g := newRig(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	g.cold = true
	g.startAll()
	g.run(2 * time.Second)
	g.overwrite(200)
	return g
}

// overwrite sets keys of 1,000 bytes, and gives the members the time for their snapshots.
func (g *rig) overwrite(keys int) {
	for i := range keys {
		g.set(fmt.Sprintf("set k%d %0500d%0500d", i, i, g.now))
	}
	g.run(3 * time.Second)
}

func (g *rig) restartOthers(absent *member) {
	for _, m := range g.members {
		if m != absent {
			m.crash()
			m.start()
		}
	}
	g.run(3 * time.Second)
}

func TestAShortAbsenceNeedsNoCopy(t *testing.T) {
	for name, meanwhile := range map[string]func(g *rig, absent *member){
		"nothing": func(*rig, *member) {},
		"another leader": func(g *rig, _ *member) {
			require.True(g.t, g.leader().r.TransferLeadership())
			g.run(2 * time.Second)
		},
		"a restart of the others": (*rig).restartOthers,
	} {
		for _, role := range []string{"leader", "follower"} {
			t.Run(role+"/"+name, func(t *testing.T) {
				g := spilledGroup(t)
				absent := map[string]*member{"leader": g.leader(), "follower": g.followers()[0]}[role]
				left := absent.r.Applied()
				absent.crash()
				g.run(2 * time.Second)
				g.overwrite(20)
				meanwhile(g, absent)
				g.overwrite(20)
				require.Greater(t, g.leader().r.snapshots.newest.Slot, left)

				absent.start()
				g.run(3 * time.Second)
				g.requireConverged()
				require.False(t, absent.said("receiving a snapshot"))
				for _, m := range g.members {
					require.Greater(t, m.r.core.LogStart(), left, "member %d still keeps the log", m.index)
				}
			})
		}
	}
}

// The leader may fail right after it has sent a copy.
func TestAFollowerKeepsLogForAMemberThatCopies(t *testing.T) {
	g := spilledGroup(t)
	copying, other := g.followers()[0], g.followers()[1]
	g.filter = func(e paxos.Envelope) bool {
		_, chunk := e.Message.(paxos.SnapshotChunk)
		return !chunk
	}
	copying.loseDisk()
	copying.start()
	g.run(3 * time.Second)
	start, snapshot := other.r.core.LogStart(), other.r.snapshots.newest.Slot
	require.Greater(t, start, paxos.Slot(1))
	g.overwrite(20)
	require.Greater(t, other.r.snapshots.newest.Slot, snapshot)
	require.Equal(t, start, other.r.core.LogStart())

	g.filter = nil
	g.run(10 * time.Second)
	g.requireConverged()
	require.Greater(t, other.r.core.LogStart(), start)
}

func TestTheKeptLogHasBounds(t *testing.T) {
	for name, exceed := range map[string]func(g *rig){
		"the values": func(g *rig) {
			g.overwrite(200)
			g.overwrite(50)
		},
		"the disk, between two measurements": func(g *rig) {
			for _, m := range append(g.followers(), g.leader()) {
				m.r.SetResources(Resources{FreeDisk: 1<<20 + 100_000, LeastDisk: 1 << 20})
			}
			g.run(time.Second)
			require.True(g.t, g.leader().r.keptLog.active)
			g.overwrite(50)
		},
		"the disk": func(g *rig) {
			for _, m := range append(g.followers(), g.leader()) {
				m.r.SetResources(Resources{FreeDisk: 1<<20 + 1, LeastDisk: 1 << 20})
			}
			g.run(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := spilledGroup(t)
			absent := g.followers()[0]
			left := absent.r.Applied()
			absent.crash()
			g.overwrite(20)
			exceed(g)
			for _, m := range append(g.followers(), g.leader()) {
				require.Greater(t, m.r.core.LogStart(), left+1)
			}
			absent.start()
			g.requireConverged()
			require.True(t, absent.said("snapshot installed"))
		})
	}
}

// The entries of a deposed leader stay in its log, below the snapshot that has overruled them.
func TestARestartTrustsOnlyEntriesThatItsLogCallsChosen(t *testing.T) {
	const snapshot = 9
	for claim, want := range map[paxos.HardState]paxos.Slot{
		{Commit: snapshot}:                  snapshot + 1,
		{Commit: snapshot - 1, LogStart: 2}: snapshot + 1,
		{Commit: snapshot, LogStart: 2}:     4,
		{Commit: snapshot, LogStart: 6}:     6,
	} {
		core := paxos.New(paxos.Config{Size: 3, Rand: rand.New(rand.NewPCG(1, 1))})
		core.RestoreSnapshot(snapshot, paxos.HardState{})
		k := keptLog{snapshots: &snapshots{newest: SnapshotInfo{Slot: snapshot}}}
		k.replayEntry(4)
		k.replayState(&claim)
		k.start(core)
		require.Equal(t, want, core.LogStart(), "%+v", claim)
	}
}

func TestHealingForgetsTheKeptLog(t *testing.T) {
	g := spilledGroup(t)
	absent, leader := g.followers()[0], g.leader()
	absent.crash()
	g.overwrite(20)
	leader.r.FilesDamaged()
	g.run(time.Second)
	require.Equal(t, leader.r.snapshots.newest.Slot+1, leader.r.core.LogStart())
	absent.start()
	g.requireConverged()
}

// Only the snapshot proves that its last slot is chosen. The others could not permit each other a copy.
func TestRestartOfAllMembersOnTightDisksNeedsNoCopy(t *testing.T) {
	for _, g := range []*rig{spilledGroup(t), groupInMemory(t)} {
		for _, m := range g.members {
			m.r.SetResources(Resources{FreeDisk: 1001, LeastDisk: 1000})
		}
		g.set("set last value")
		ahead := g.leader()
		ahead.r.TakeSnapshot()
		g.run(3 * time.Second)
		require.Equal(t, ahead.r.Applied(), ahead.r.snapshots.newest.Slot)
		g.requireRestartWithoutCopy(ahead)
	}
}

func groupInMemory(t *testing.T) *rig {
	t.Helper()
	g := newRig(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	g.startAll()
	g.run(2 * time.Second)
	return g
}

// requireRestartWithoutCopy restarts all members. The log of one must suffice for the others, in case it leads.
func (g *rig) requireRestartWithoutCopy(ahead *member) {
	for _, m := range g.members {
		m.crash()
	}
	for _, m := range g.members {
		m.start()
	}
	for _, m := range g.members {
		require.GreaterOrEqual(g.t, m.r.Applied()+1, ahead.r.core.LogStart())
	}
	g.run(3 * time.Second)
	g.requireConverged()
	for _, m := range g.members {
		require.False(g.t, m.said("receiving a snapshot"))
	}
}

func TestRestartOfAllMembersAfterAHealingNeedsNoCopy(t *testing.T) {
	for _, leads := range []bool{false, true} {
		g := spilledGroup(t)
		g.set("set last value")
		g.run(time.Second)
		healed := map[bool]*member{false: g.followers()[0], true: g.leader()}[leads]
		healed.r.FilesDamaged()
		g.run(3 * time.Second)
		g.requireRestartWithoutCopy(healed)
	}
}
