package replica

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"

	"diskv/paxos"
)

// outrun lets the others change the key a, whose value is damaged at a member. No copy of a snapshot arrives afterwards.
func (g *rig) outrun(m *member) {
	m.rot("a")
	m.slowTasks = true
	g.set("poke a new")
	g.run(100 * time.Millisecond)
	g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
	m.slowTasks = false
	g.run(2 * time.Second)
}

func TestChangedValueComesFromThePeersSnapshot(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	g.leader().disk().Snapshot = map[string]string{"a": string(m.value("a"))}
	g.outrun(m)
	require.False(t, m.r.Status().Values.Reloading)
	g.requireConverged()
}

func (m *member) value(key string) []byte {
	f := m.disk().Fetch(key)
	f.Run()
	return f.Value
}

// The copy may not fit on the disk, and a peer that was away may bring the value.
func TestMemberKeepsItsStateWhileItWaitsForACopy(t *testing.T) {
	g := coldGroup(t, 3)
	m, other := g.followers()[0], g.followers()[1]
	old := string(m.value("a"))
	g.outrun(m)
	require.True(t, m.r.Status().Values.Reloading)

	other.rot("b")
	g.leader().rot("b")
	require.Equal(t, []string{"b"}, other.ask("get b")(), "it serves its other values")

	other.disk().Snapshot = map[string]string{"a": old}
	g.run(time.Minute + 2*time.Second) // the peer remembers its search in vain
	require.False(t, m.r.Status().Values.Reloading)
	g.requireConverged()
	require.True(t, m.r.Serves())
}

func TestIncompleteMachineExecutesNothingBeforeItHasItsValue(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	g.set("set d new")
	g.set("set e new")

	machine := g.wrap(newTestMachine()).(*coldMachine)
	machine.disk.Put("document", "text").Rot()
	machine.disk.Late = "document"
	r, err := New(Config{Options: g.opts, Identity: m.identity, Addresses: m.founders(), Machine: machine, Rand: m.r.rand})
	require.NoError(t, err)
	defer r.Close()
	for _, rec := range m.log {
		require.NoError(t, r.Replay(rec))
	}
	require.Equal(t, m.r.core.Last(), r.core.Last(), "it has its votes")

	r.Start(Time{Mono: time.Hour, Wall: m.time().Wall})
	require.True(t, r.Paused())
	require.Len(t, r.Output().Fetches, 1)
	require.Zero(t, r.Applied())
	require.True(t, r.Paused())
}

func TestOldSnapshotStaysWhileAPeerRepairsItself(t *testing.T) {
	for _, tight := range []bool{false, true} {
		g := coldGroup(t, 3)
		lead, m := g.leader(), g.followers()[0]
		save := func() paxos.Slot {
			g.set(fmt.Sprint("set hot ", g.now))
			lead.r.TakeSnapshot()
			g.run(100 * time.Millisecond)
			return lead.r.snapshots.newest.Slot
		}
		old := save()
		m.rot("a")
		require.Equal(t, []string{"a"}, m.ask("get a")())
		require.Greater(t, save(), old)
		require.Contains(t, lead.snapshots, old)

		if tight {
			lead.r.SetResources(Resources{FreeDisk: 1001, LeastDisk: 1000})
			g.run(time.Second)
		} else {
			g.run(11 * time.Second)
		}
		require.NotContains(t, lead.snapshots, old)
	}
}

// A large index takes minutes, although no single read is late.
func TestIncompleteMachineLeavesItsClientsToTheOthers(t *testing.T) {
	for _, leads := range []bool{false, true} {
		g := coldGroup(t, 3)
		m := map[bool]*member{false: g.followers()[0], true: g.leader()}[leads]
		m.slowTasks = true
		m.disk().Late = "a"
		m.r.exec.paused = true
		g.run(DefaultRequestTimeout / 2)
		require.NotSame(t, m, g.leader())
		require.False(t, m.r.Serves())
		require.False(t, m.r.sound())

		m.mend()
		g.run(time.Second)
		require.True(t, m.r.Serves())
	}
}

func TestOnlyTheFollowerWithTheFullestDiskWaitsForItsSpill(t *testing.T) {
	g := coldGroup(t, 3)
	fullest, needed := g.followers()[0], g.followers()[1]
	for m, free := range map[*member]uint64{g.leader(): 900, needed: 800, fullest: 700} {
		m.r.SetResources(Resources{FreeDisk: free, LeastDisk: 1000})
	}
	for _, m := range g.followers() {
		m.disk().Level = cold.Full
		m.disk().Next.Err = syscall.ENOSPC
	}
	g.run(3 * time.Second)
	require.True(t, fullest.r.Status().Values.WritesWait)
	require.False(t, needed.r.Status().Values.WritesWait)
}

func TestBusyFollowersChooseASlotForASoundSnapshot(t *testing.T) {
	g := coldGroup(t, 3)
	lead := g.leader()
	for _, m := range g.followers() {
		m.slowTasks = true
	}
	lead.propose("add a x")
	g.run(time.Second)
	lead.r.TakeSnapshot()
	g.run(time.Second)
	unsound := lead.r.snapshots.newest.Slot
	require.Equal(t, lead.r.Applied(), unsound)

	lead.disk().Level = cold.Due
	lead.disk().Next = cold.Result{Released: 1, ReleasedDamaged: true}
	g.run(2 * time.Second)
	require.Greater(t, lead.r.snapshots.newest.Slot, unsound)
}

func TestLeaderReplacesAnUnsoundSnapshotWithoutANewSlot(t *testing.T) {
	g := coldGroup(t, 3)
	lead := g.leader()
	lead.r.TakeSnapshot()
	g.run(time.Second)
	unsound := lead.r.snapshots.newest.Slot
	delete(lead.snapshots, unsound)
	for _, m := range g.followers() {
		m.slow = true // like members that wait for that snapshot, they answer and give no vote
	}

	lead.disk().Level = cold.Due
	lead.disk().Next = cold.Result{Released: 1, ReleasedDamaged: true}
	g.run((unsoundPatience + 2) * lead.r.opts.electionTimeout())
	require.Equal(t, unsound, lead.r.Applied())
	require.Contains(t, lead.snapshots, unsound)
}

func TestMemberThatWaitsForACopyVotesWithinItsMemory(t *testing.T) {
	g := coldGroup(t, 3)
	lead, m, down := g.leader(), g.followers()[0], g.followers()[1]
	g.outrun(m)
	g.isolate(down)
	const maxMemory, valueBytes = 8 << 20, 256 << 10
	m.r.SetResources(Resources{MemoryLimit: maxMemory})

	written := 0
	for ; written < 64<<20; written += valueBytes {
		before := lead.r.Applied()
		lead.r.Propose(written, fmt.Appendf(nil, "set hot %0*d", valueBytes, 0))
		g.run(60 * time.Millisecond)
		if lead.r.Applied() == before {
			break
		}
		require.False(t, lead.r.core.Current().Has(m.r.id.Index), "it cannot stand in for the leader")
	}
	require.InDelta(t, 32<<20+maxMemory/8, written, 2*valueBytes)
	require.False(t, m.r.Status().Values.AcceptsBacklog)

	g.filter = nil
	g.heal()
	g.run(30 * time.Second)
	g.requireConverged()
	require.True(t, lead.r.core.Current().Has(m.r.id.Index))
}

func TestMembersStayWhileAPeerSalvagesItsValues(t *testing.T) {
	g := coldGroup(t, 3)
	slow := g.followers()[0]
	for _, m := range g.members {
		m.rot("a")
	}
	slow.rot("b")
	g.filter = func(e paxos.Envelope) bool {
		question, asks := e.Message.(paxos.ValueRequest)
		slow.slowTasks = slow.slowTasks || slow.r.values.salvage != nil
		return !asks || string(question.Key) != "b" || !slow.slowTasks
	}
	g.leader().propose("poke a new")
	g.run(time.Minute)
	for _, m := range g.members {
		require.NoError(t, m.r.outdated)
	}
	require.Empty(t, slow.value("b"))

	g.filter = nil
	slow.slowTasks = false
	g.run(time.Minute)
	require.Equal(t, "b", string(slow.value("b")))
	require.ErrorContains(t, slow.r.outdated, "values that no other member has supplied: 1;")
}
