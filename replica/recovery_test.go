package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestEachMemberInTurnLosesItsDisk(t *testing.T) {
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			g := formed(t, size, Options{})
			for i, m := range g.members {
				g.set(fmt.Sprintf("set before%d 1", i))
				m.loseDisk()
				g.run(2 * time.Second)
				g.set(fmt.Sprintf("set while%d 1", i))
				m.start()
				g.run(2 * time.Second)
				require.Equal(t, PhaseMember, m.identity.Phase, "not readmitted: %v", m.events)
				require.EqualValues(t, 1, m.identity.Incarnation.Epoch)
				require.True(t, m.said("votes again"))
			}
			g.requireConverged()
		})
	}
}

func TestRecoveredMemberGivesFullTolerance(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	g.members[2].loseDisk()
	g.members[2].start()
	g.run(2 * time.Second)
	g.members[0].crash()
	g.run(2 * time.Second)
	g.set("set b 1") // chosen by members 1 and 2
	g.members[0].start()
	g.run(time.Second)
	g.requireConverged()
}

func TestMajorityOfDisksLostStopsForEver(t *testing.T) {
	for _, bootstrap := range []bool{false, true} {
		t.Run(fmt.Sprintf("bootstrap=%v", bootstrap), func(t *testing.T) {
			g := formed(t, 3, Options{})
			g.set("set a 1")
			for _, m := range g.members[:2] {
				m.loseDisk()
				if bootstrap {
					m.identity.Phase = PhaseForming
				}
				m.start()
			}
			g.run(time.Minute)
			require.Nil(t, g.leader())
			for _, m := range g.members {
				ok, why := m.r.Ready()
				require.False(t, ok)
				require.Contains(t, why, "member 2 has its data", "member %d", m.index)
				require.Contains(t, why, "members 0 and 1 lost their disks")
				require.Contains(t, why, "--force-new-group")
			}
		})
	}
}

// A member recovers from a leader that then loses its disk as well. The member
// reports that, instead of the progress of its recovery.
func TestRecoveringMemberForgetsALeaderThatIsGone(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	m, leader := g.followers()[0], g.leader()
	other := g.followers()[1]
	m.loseDisk()
	m.start()
	g.awaitLog(m)
	other.crash() // no quorum can readmit the member now
	for i := 0; i == 0 || !m.r.Status().HasLeader && m.identity.Phase != PhaseMember; i++ {
		require.Less(t, i, 6000, "the member finds no leader")
		g.run(10 * time.Millisecond)
	}
	require.Equal(t, PhaseRecovering, m.identity.Phase)
	leader.loseDisk()
	leader.start()
	other.start()
	g.run(20 * time.Second)
	for _, v := range g.members {
		ok, why := v.r.Ready()
		require.False(t, ok)
		require.Contains(t, why, "--force-new-group", "member %d", v.index)
	}
}

func TestAllDisksLostStopsForEver(t *testing.T) {
	g := formed(t, 3, Options{})
	for _, m := range g.members {
		m.loseDisk()
		m.start()
	}
	g.run(time.Minute)
	for _, m := range g.members {
		require.Nil(t, m.r.core)
		require.True(t, m.said("members 0, 1 and 2 lost their disks"), "%v", m.events)
	}
}

func TestRecoveringMemberThatKeepsItsDiskGoesOn(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	m := g.followers()[0]
	m.loseDisk()
	m.start()
	g.awaitLog(m)
	incarnation := m.identity.Incarnation
	require.Equal(t, PhaseRecovering, m.identity.Phase)
	m.crash()
	g.run(time.Second)
	m.start()
	g.run(2 * time.Second)
	require.Equal(t, PhaseMember, m.identity.Phase)
	require.Equal(t, incarnation.Nonce, m.identity.Incarnation.Nonce)
	g.requireConverged()
}

func TestDiskLostAgainWhileRecovering(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	for range 3 {
		m.loseDisk()
		m.start()
		g.run(150 * time.Millisecond)
	}
	g.run(2 * time.Second)
	require.Equal(t, PhaseMember, m.identity.Phase)
	g.set("set z 1")
	g.requireConverged()
}

func TestRecoveryBySnapshot(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	m := g.followers()[0]
	m.crash()
	for i := range 200 {
		g.set(fmt.Sprintf("set k%d %0100d", i%5, i))
	}
	g.run(2 * time.Second)
	m.loseDisk()
	m.start()
	g.run(3 * time.Second)
	require.True(t, m.said("snapshot installed"))
	require.Equal(t, PhaseMember, m.identity.Phase)
	g.requireConverged()
}

func TestStaleSurvivorAndTwoLostOfFiveAnswerNothing(t *testing.T) {
	g := formed(t, 5, Options{})
	stale := g.followers()[0]
	stale.crash()
	g.set("set a 1")
	lost := g.followers()[:2]
	for _, m := range g.members {
		if m.r != nil {
			m.crash()
		}
	}
	stale.start()
	for _, m := range lost {
		m.loseDisk()
		m.start()
	}
	g.run(20 * time.Second)
	require.Nil(t, g.leader())
	for _, m := range g.members {
		if m.r == nil {
			m.start()
		}
	}
	g.run(5 * time.Second)
	require.NotNil(t, g.leader())
	for _, m := range lost {
		require.Equal(t, PhaseMember, m.identity.Phase)
	}
	g.set("set b 1")
	g.requireConverged()
}

func TestOldCopyOfADiskIsALostDisk(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	g.run(time.Second)
	old, oldLog := m.identity, append([]Record(nil), m.log...)
	m.loseDisk()
	m.start()
	g.run(2 * time.Second)
	require.Equal(t, PhaseMember, m.identity.Phase)
	m.crash()
	m.identity, m.log = old, oldLog
	m.start()
	g.run(time.Second)
	require.NotEmpty(t, m.lost)
}

// awaitLog lets time pass for m alone, until m knows its group.
func (g *rig) awaitLog(m *member) {
	g.t.Helper()
	for range 100 {
		g.now += 5 * time.Millisecond
		g.settle()
		if m.identity.HasLog() {
			return
		}
		m.r.Tick(m.time())
		m.carryOut()
	}
	g.t.Fatalf("member %d has not learned its group", m.index)
}

// A process with an empty disk in the place of the leader sends hellos all the
// time. They do not mean that the group has a leader.
func TestNewcomerIsNotTakenForTheLeader(t *testing.T) {
	g := formed(t, 3, Options{})
	lost := g.leader()
	lost.loseDisk()
	lost.start()
	g.filter = func(e paxos.Envelope) bool {
		g.members[e.To].r.Heard(e.From)
		_, told := e.Message.(paxos.FormGenesis)
		return !told
	}
	g.run(3 * time.Second)
	require.NotNil(t, g.leader(), "the others have chosen a leader")
	g.filter = nil
	g.run(2 * time.Second)
	require.Equal(t, PhaseMember, lost.identity.Phase)
	g.requireConverged()
}

func TestRosterForgetsASilentMemberButNotALostDisk(t *testing.T) {
	var ro diskStates
	ro.record(1, &paxos.Envelope{From: 1, Message: paxos.Heartbeat{}}, false)
	ro.record(1, &paxos.Envelope{From: 2, Message: paxos.FormHello{}}, true)
	at := func(now time.Duration) census { return new(ro.present(now, 0, intact)).census(paxos.FirstMembers(3)) }
	require.Equal(t, census{intact: {0, 1}, recovering: {2}}, at(time.Second))
	require.Equal(t, census{intact: {0}, unheard: {1}, recovering: {2}}, at(time.Minute))
}
