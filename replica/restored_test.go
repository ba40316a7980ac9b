package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// restore ends the process of m, and gives it a new disk with the same backup as every other member.
func (m *member) restore() {
	const slot = 40
	m.loseDisk()
	m.identity.Phase = PhaseRestored
	m.identity.Cluster = 77
	hard := paxos.HardState{Commit: slot}
	for i := range m.identity.Size {
		hard.Vector[i].Nonce = 900 + uint64(i)
	}
	machine := newTestMachine()
	machine.slot = slot
	data := imageBytes(machine.Image())
	m.snapshots[slot] = snapshotFile{
		info:   SnapshotInfo{Slot: slot, Digest: digestOf(data), Size: int64(len(data))},
		header: SnapshotHeader{Slot: slot, Digest: 1, State: paxos.AppendHardState(nil, hard)},
		data:   data,
	}
}

func restoredRig(t *testing.T) *rig {
	t.Helper()
	g := newRig(t, 3, Options{})
	for _, m := range g.members {
		m.restore()
	}
	return g
}

func TestRestoredGroupWaitsForAllMembers(t *testing.T) {
	g := restoredRig(t)
	g.members[0].start()
	g.members[1].start()
	g.run(3 * time.Second)
	require.Nil(t, g.leader())
	_, why := g.members[0].r.Ready()
	require.Contains(t, why, "member 2 is not heard: restore it")
	require.ErrorContains(t, g.members[0].r.Form(), "needs no init")

	g.members[2].start()
	g.run(2 * time.Second)
	g.set("set k v")
	g.requireConverged()
}

func TestRestoredMembersWithOtherUsersFormNoGroup(t *testing.T) {
	for _, last := range []uint64{7, 8, firstDigest} {
		g := restoredRig(t)
		for i, digest := range []uint64{7, 7, last} {
			for slot, file := range g.members[i].snapshots {
				file.header.Digest = digest
				g.members[i].snapshots[slot] = file
			}
			g.members[i].start()
		}
		g.run(3 * time.Second)
		require.Equal(t, last == 7, g.leader() != nil)
		if _, why := g.members[0].r.Ready(); last != 7 {
			require.Contains(t, why, "the same --users-at")
		}
	}
}

func TestEmptyMemberOfARestoredGroupRecovers(t *testing.T) {
	for empty := range 3 {
		g := restoredRig(t)
		g.members[empty].format(5)
		g.startAll()
		g.run(4 * time.Second)
		g.requireConverged()
		require.EqualValues(t, 1, g.members[empty].identity.Incarnation.Epoch)
		for _, m := range g.members {
			require.Equal(t, m.identity.Incarnation, g.members[empty].r.core.Incarnations()[m.index], "the snapshot has other nonces")
		}
	}
}

func TestRestoredMinorityFormsNoGroup(t *testing.T) {
	g := restoredRig(t)
	g.members[0].format(5)
	g.members[1].format(6)
	g.startAll()
	g.run(3 * time.Second)
	for _, m := range g.members {
		require.False(t, m.identity.HasLog())
	}
	require.ErrorContains(t, g.members[0].r.Form(), "member 2 was restored")
}

func TestRestoredMemberMayCrashWhileItsGroupBegins(t *testing.T) {
	g := restoredRig(t)
	for _, m := range g.members[1:] {
		m.crashBefore = func() bool { return true }
	}
	g.startAll()
	g.run(time.Second)
	for _, m := range g.members[1:] {
		require.Nil(t, m.r)
		m.crashBefore = nil
		m.start()
	}
	g.run(2 * time.Second)
	g.set("set k v")
	g.requireConverged()
}

func TestRepeatedRestoreLosesNoWrite(t *testing.T) {
	g := restoredRig(t)
	g.startAll()
	g.run(2 * time.Second)
	leader, again, behind := g.leader(), g.followers()[0], g.followers()[1]
	behind.crash()
	g.set("set k acknowledged")
	leader.crash()
	again.restore()
	again.start()
	behind.start()
	g.run(3 * time.Second)
	require.Nil(t, g.leader())
	require.Contains(t, again.lost, restoredAgain)

	again.loseDisk()
	again.start()
	leader.start()
	g.run(4 * time.Second)
	g.requireConverged()
	require.Equal(t, "acknowledged", again.machine().items["k"].value)
}

func TestRestoredMembersKeepTheirDataBesideOneOfAnEarlierRelease(t *testing.T) {
	g := restoredRig(t)
	old := &g.members[0].identity
	old.Phase = PhaseMember
	old.LogID = 1
	old.Incarnation.Nonce = 900
	g.startAll()
	g.run(2 * time.Second)
	for _, m := range g.members[1:] {
		require.Empty(t, m.lost)
		require.True(t, m.said("restore all members with the same diskvctl"))
	}
}

func TestOldHellosReviveNoRestoredVoter(t *testing.T) {
	g := restoredRig(t)
	var hellos []paxos.Envelope
	g.filter = func(e paxos.Envelope) bool {
		if _, ok := e.Message.(paxos.FormHello); ok && e.To == 2 {
			hellos = append(hellos, e)
		}
		return true
	}
	g.startAll()
	g.run(2 * time.Second)
	g.set("set k v")
	again := g.members[2]
	g.isolate(again)
	again.restore()
	again.start()
	require.NotEmpty(t, hellos)
	for _, e := range hellos {
		again.r.Receive(e)
		g.run(100 * time.Millisecond)
	}
	require.Equal(t, PhaseRestored, again.identity.Phase)
}
