package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

// leaveBehind stops some members until the log that they need is gone, and starts them with disks that are too small for a copy.
func (g *rig) leaveBehind(members ...*member) {
	for _, m := range members {
		m.crash()
		m.shortage = &diskspace.Shortage{Lacking: 100, Own: 100}
	}
	for i := range 50 {
		g.set(fmt.Sprintf("set k%d %0100d", i%5, g.leader().r.core.Last()))
	}
	g.run(3 * time.Second)
	for _, m := range members {
		m.start()
	}
}

// quarantine restarts a member that has declared its disk lost.
func (m *member) quarantine() {
	require.Equal(m.rig.t, gaveUp, m.lost)
	m.lost = ""
	m.loseDisk()
	m.shortage = &diskspace.Shortage{Lacking: 100, Quarantined: 100}
	m.start()
}

// awaitLoss runs until one of some members gives up its log, and returns it.
func (g *rig) awaitLoss(among ...*member) *member {
	for range 1000 {
		g.run(10 * time.Millisecond)
		for _, m := range among {
			if m.lost != "" {
				return m
			}
		}
	}
	g.t.Fatal("no member gives up its data")
	return nil
}

func smallLogs(t *testing.T, size int) *rig {
	t.Helper()
	return formed(t, size, Options{SnapshotMinBytes: 1000, WindowBytes: 1})
}

func TestAMemberMakesRoomForACopy(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	g.leaveBehind(m)
	g.awaitLoss(m).quarantine()
	require.Equal(t, m.index, g.leader().r.core.Permit().Member)
	g.run(10 * time.Second)
	g.requireConverged()
	require.Equal(t, 1, m.discards)
	require.Equal(t, PhaseMember, m.identity.Phase)
	require.NoError(t, m.r.Status().CopyError)
	require.Zero(t, g.leader().r.core.Permit())
}

// An operator has made room, while the member still asks.
func TestAMemberKeepsItsDataWhileItsCopyFits(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	g.filter = func(e paxos.Envelope) bool { _, permission := e.Message.(paxos.Permission); return !permission }
	g.leaveBehind(m)
	g.run(3 * time.Second)
	g.filter = func(e paxos.Envelope) bool {
		c, chunk := e.Message.(paxos.SnapshotChunk)
		_, permission := e.Message.(paxos.Permission)
		return (!chunk || len(c.Data) == 0) && (!permission || m.r.download.Flows())
	}
	m.shortage = nil
	g.run(5 * time.Second)
	require.Equal(t, m.index, g.leader().r.core.Permit().Member)
	require.Empty(t, m.lost)
	g.filter = nil
	g.run(5 * time.Second)
	g.requireConverged()
}

func TestAPermissionAfterTheCopyHasNoEffect(t *testing.T) {
	for _, short := range []diskspace.Shortage{{Lacking: 100, Own: 100}, {Lacking: 100, Quarantined: 100}} {
		g := smallLogs(t, 3)
		m := g.followers()[0]
		var late paxos.Envelope
		g.filter = func(e paxos.Envelope) bool {
			_, permission := e.Message.(paxos.Permission)
			_, accept := e.Message.(paxos.Accept)
			if permission {
				late = e
			}
			return !permission && (!accept || e.To != m.index)
		}
		g.leaveBehind(m)
		m.shortage = &short
		g.run(3 * time.Second)
		m.shortage = nil
		question, answer := m.r.discardPermit, late
		for i := 0; m.r.Status().CopyError != nil || m.r.Receiving(); i++ {
			require.Less(t, i, 5000)
			g.run(time.Millisecond)
		}
		m.r.discardPermit = question // as if the copy had ended before the next standing
		require.Equal(t, m.r.discardPermit.asked, answer.Message.(paxos.Permission).Ask, "it answers the last question")
		m.r.Receive(answer)
		g.filter = nil
		g.run(5 * time.Second)
		require.Empty(t, m.lost)
		require.Zero(t, m.discards)
		g.requireConverged()
	}
}

// A member with a wrong state keeps voting, also in the slot of its permit.
func TestAVotingMemberMakesRoomForACopy(t *testing.T) {
	for _, othersStay := range []bool{true, false} {
		g, step := digested(t, 3)
		wrong, other := g.followers()[0], g.followers()[1]
		other.crash() // its standings now come between those of the wrong member, and can end a permit
		g.run(memberReportInterval / 2)
		other.start()
		g.run(time.Second)
		wrong.shortage = &diskspace.Shortage{Lacking: 100, Own: 100}
		wrong.machine().commands += 100
		for i := 0; !wrong.r.discardPermit.abstains(wrong.r.now.Mono); i++ {
			require.Less(t, i, 1000)
			if wrong.r.suspect() {
				g.run(20 * time.Millisecond)
			} else {
				step()
			}
		}
		if othersStay {
			g.awaitLoss(wrong).quarantine()
			g.run(10 * time.Second)
			g.requireConverged()
			continue
		}
		other.crash()
		g.run(20 * time.Second)
		require.Empty(t, wrong.lost)
		g.set("set a b") // needs its vote
	}
}

// Such a member goes on applying the log, which must not pass for the end of its shortage.
func TestAVotingMemberAsksForItsPermitUnderWrites(t *testing.T) {
	g, step := digested(t, 3)
	wrong := g.followers()[0]
	wrong.shortage = &diskspace.Shortage{Lacking: 100, Own: 100}
	wrong.machine().commands += 100
	for i := 0; wrong.r.download.Err() == nil; i++ {
		require.Less(t, i, 1000)
		g.set(fmt.Sprint("set a ", i))
		g.run(time.Millisecond)
		if !wrong.r.suspect() {
			step()
		}
	}
	g.set("set a c")
	g.run(20 * time.Millisecond)
	require.Equal(t, discardLog, wrong.r.neededDiscard())
}

// The member has learned the slots after its permit, but does not vote yet when it falls behind again.
func TestAMemberMakesRoomTwice(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	g.leaveBehind(m)
	g.awaitLoss(m).quarantine()
	permit := g.leader().r.core.Permit()
	g.filter = func(e paxos.Envelope) bool {
		_, rejoins := e.Message.(paxos.RejoinRequest)
		return !rejoins
	}
	for i := range 10 {
		g.set(fmt.Sprint("set a ", i))
		g.run(time.Second)
	}
	require.Greater(t, m.r.core.Last(), permit.Slot)

	g.filter = nil
	g.leaveBehind(m)
	g.awaitLoss(m).quarantine()
	g.run(10 * time.Second)
	g.requireConverged()
	require.Zero(t, g.leader().r.core.Permit())
}

func TestAPermitEndsWithVotesThatTheLeaderHasNotSeen(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	m.crash()
	g.set("set a b")
	core := g.leader().r.core
	permit := paxos.Permit{Member: m.index, Slot: core.Last()}
	require.False(t, permitIsOver(core, permit, paxos.Standing{Ask: 1, WithVotes: true, LastVote: permit.Slot - 1}))
	require.True(t, permitIsOver(core, permit, paxos.Standing{Ask: 1, WithVotes: true, LastVote: permit.Slot}))
}

func TestOneMemberAtATimeGivesUpItsData(t *testing.T) {
	g := smallLogs(t, 5)
	a, b := g.followers()[0], g.followers()[1]
	g.leaveBehind(a, b)
	if g.awaitLoss(a, b) == b {
		a, b = b, a
	}
	a.crash()
	g.run(5 * time.Second)

	// The permit outlasts its leader, and the log.
	for _, m := range g.members {
		if m != a && m != b {
			m.r.TakeSnapshot()
			g.run(time.Second)
			m.crash()
			m.start()
		}
	}
	g.run(10 * time.Second)
	require.Empty(t, b.lost)

	a.quarantine()
	g.awaitLoss(b)
	require.Equal(t, PhaseMember, a.identity.Phase)
	b.quarantine()
	g.run(10 * time.Second)
	g.requireConverged()
}

func TestASilentMemberLosesItsPermit(t *testing.T) {
	g := smallLogs(t, 5)
	a, b := g.followers()[0], g.followers()[1]
	g.leaveBehind(a, b)
	if g.awaitLoss(a, b) == b {
		a, b = b, a
	}
	a.crash()
	g.run(permitSilence - 2*time.Second)
	require.Empty(t, b.lost)
	g.awaitLoss(b)
	b.quarantine()
	g.run(10 * time.Second)
	require.Equal(t, PhaseMember, b.identity.Phase)

	a.quarantine()
	g.run(10 * time.Second)
	g.requireConverged()
}

func TestAMemberKeepsItsDataWithoutPermission(t *testing.T) {
	for name, obstruct := range map[string]func(g *rig, asking, other *member){
		"another member is down": func(_ *rig, _, other *member) { other.crash() },
		"another disk hangs": func(g *rig, _, other *member) {
			other.slow = true
			g.leader().propose("set a b")
		},
		"another member is unsound": func(_ *rig, _, other *member) { other.r.values.stats.DamagedFiles = 1 },
		"the copy would never fit":  func(_ *rig, asking, _ *member) { asking.shortage.Lacking++ },
	} {
		t.Run(name, func(t *testing.T) {
			g := smallLogs(t, 3)
			asking, other := g.followers()[0], g.followers()[1]
			g.leaveBehind(asking)
			obstruct(g, asking, other)
			g.run(20 * time.Second)
			require.Empty(t, asking.lost)
			require.ErrorAs(t, asking.r.Status().CopyError, new(*diskspace.Shortage))
		})
	}
}

// A permission may arrive after the member has caught up, and has voted on later slots.
func TestALatePermissionIsVoid(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	ask, _ := m.r.discardPermit.ask(discardLog)
	m.r.discardPermit.use(paxos.Permission{Ask: ask + 2, Slot: m.r.core.Last() + 1}, discardLog, m.r.core)
	m.r.discardPermit.use(paxos.Permission{Ask: ask, Slot: m.r.core.Last()}, discardLog, m.r.core)
	m.carryOut()
	require.Empty(t, m.lost)
}

func TestQuarantineGivesWayOnACrowdedDisk(t *testing.T) {
	for size, discards := range map[int]bool{1: false, 2: false, 3: true} {
		g := smallLogs(t, size)
		for _, m := range g.members {
			m.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: 1 << 20, Quarantined: true})
		}
		g.run(5 * time.Second)
		for _, m := range g.members {
			require.Zero(t, m.discards, "the disk has room")
			m.r.SetResources(Resources{FreeDisk: 1<<20 + 1, LeastDisk: 1 << 20, Quarantined: true})
		}
		for range 30 {
			g.run(time.Second)
			for _, m := range g.members {
				if m.discards > 0 {
					m.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: 1 << 20})
				}
			}
		}
		for _, m := range g.members {
			require.Equal(t, discards, m.discards > 0, "member %d of %d", m.index, size)
			require.Empty(t, m.lost)
		}
	}
}
