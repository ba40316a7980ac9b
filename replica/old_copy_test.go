package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// grown returns a group of three, and a function that rolls its founder back to its time alone.
func grown(t *testing.T) (g *rig, founder *member, rollBack func()) {
	t.Helper()
	g = formed(t, 1, Options{IdleTime: time.Hour})
	founder = g.members[0]
	founder.listenAtStart = 1500 * time.Millisecond
	g.set("set k old")
	old := founder.image()
	g.run(time.Second)
	g.reserve("b").start()
	g.reserve("c").start()
	g.run(3 * time.Second)
	require.Equal(t, "0,1,2", g.voters())
	g.set("set k new")
	return g, founder, func() {
		founder.putBack(old)
		founder.start()
	}
}

func TestOldCopyOfAFounderListensAndRecovers(t *testing.T) {
	g, founder, rollBack := grown(t)
	g.isolate(founder)
	rollBack()
	g.run(400 * time.Millisecond)
	founder.propose("set k alone")
	g.settle()
	require.NotEqual(t, Done, founder.outcome("set k alone"))
	g.heal()
	g.run(2 * time.Second)
	require.Contains(t, founder.lost, "has members at b,c")
	require.Empty(t, founder.forked)
	g.set("set after 1")
}

func TestOldCopyOfAFounderKeepsItsWrites(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		g, founder, rollBack := grown(t)
		g.isolate(founder)
		rollBack()
		g.run(2 * time.Second)
		for _, command := range []string{"set k 1", "set k 2", "set k 3", "set k 4", "set k 5", "set k 6", "set k 7", "set k 8", "set k 9"} {
			founder.propose(command)
			g.settle()
			require.Equal(t, Done, founder.outcome(command))
		}
		last := founder.r.core.Last()
		if restarts {
			founder.restart()
		}
		g.heal()
		g.run(1200 * time.Millisecond)
		require.Contains(t, founder.forked, "it is an old copy")
		require.Empty(t, founder.lost)
		require.False(t, founder.r.leading)
		require.Equal(t, last, founder.r.core.Last(), "it has taken nothing from the group")
		g.set("set after 1")
		require.Equal(t, "new", g.leader().machine().items["k"].value)
	}
}

func TestCopyFromTheTermOfALeaderIsFoundOut(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: time.Hour})
	lead := g.leader()
	g.set("set k old")
	old := lead.image()
	g.set("set k new")
	g.run(peersInterval)
	lead.putBack(old)
	lead.start()
	g.requireOldCopy(lead, "remembers slot")
}

func TestContradictingMemberIsIgnoredUntilItHasANewDisk(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	lead, wrong, other := g.leader(), g.followers()[0], g.followers()[1]
	g.deliver(paxos.Envelope{
		Cluster: lead.identity.Cluster, Group: lead.identity.Group, From: wrong.index, To: lead.index, Incarnation: wrong.identity.Incarnation,
		Message: paxos.Accepted{Ballot: lead.r.core.Promised(), Through: 1000},
	})
	require.True(t, lead.said(EventContradiction))
	require.Contains(t, lead.r.Status().Disks[wrong.index].Contradiction, "accepted slot 1000")
	g.set("set a 2")
	g.run(time.Second)
	require.Equal(t, paxos.Only(lead.index).With(other.index), lead.r.core.Current())

	wrong.loseDisk()
	wrong.start()
	g.requireConverged()
	require.Empty(t, lead.r.Status().Disks[wrong.index].Contradiction)
}

func TestLateJoinerDoesNotHideTheWritesOfACopy(t *testing.T) {
	g, founder, rollBack := grown(t)
	g.isolate(founder)
	rollBack()
	g.run(2 * time.Second)
	founder.propose("set k alone")
	g.settle()
	require.Equal(t, Done, founder.outcome("set k alone"))
	founder.crash()
	late := g.reserve("d")
	late.start()
	g.run(3 * time.Second)

	g.heal()
	g.filter = func(e paxos.Envelope) bool { return e.To != founder.index || e.From == late.index }
	founder.start()
	g.run(1200 * time.Millisecond)
	require.Contains(t, founder.forked, "it is an old copy")
}
