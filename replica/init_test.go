package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startAwaiting starts members that wait for Form.
func (g *rig) startAwaiting(members ...*member) {
	for _, m := range members {
		m.awaitInit = true
		m.start()
	}
}

// form requests the formation of the group from a member.
func (m *member) form() error {
	err := m.r.Form()
	m.carryOut()
	return err
}

func TestFormBeginsTheGroupOnce(t *testing.T) {
	for asked := range 3 {
		g := newRig(t, 3, Options{})
		g.startAwaiting(g.members...)
		g.run(time.Minute)
		for _, m := range g.members {
			require.Equal(t, PhaseForming, m.identity.Phase, "nobody told them to form a group")
			ok, why := m.r.Ready()
			require.False(t, ok)
			require.Contains(t, why, "all its members are empty")
			require.Contains(t, why, "diskvctl init ADDRESS")
			require.NotContains(t, why, "--force-new-group")
		}
		require.NoError(t, g.members[asked].form())
		g.run(2 * time.Second)
		g.set("set a 1")
		g.requireConverged()
		require.ErrorContains(t, g.members[asked].form(), "the group has formed already")
	}
}

// An absent member might have the data of the group.
func TestFormNeedsEveryMember(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.startAwaiting(g.members[:2]...)
	g.run(time.Second)
	require.EqualError(t, g.members[1].form(), "a group forms with all its members, and member 2 is not heard: start it")
	g.startAwaiting(g.members[2])
	g.run(time.Minute)
	require.Equal(t, PhaseForming, g.members[0].identity.Phase, "a refusal leaves no trace")
	require.NoError(t, g.members[1].form())
	g.run(2 * time.Second)
	require.NotNil(t, g.leader())
}

// Two empty members and a survivor are a group that has lost two disks.
func TestFormIsRefusedWhereDataIs(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	cluster := g.members[2].identity.Cluster
	for _, m := range g.members[:2] {
		m.crash()
		m.format(uint64(m.index) + 100)
	}
	g.startAwaiting(g.members[:2]...)
	g.run(10 * time.Second)
	for _, m := range g.members {
		require.Error(t, m.form())
	}
	g.run(10 * time.Second)
	require.Nil(t, g.leader())
	require.Equal(t, cluster, g.members[2].identity.Cluster)
	for _, m := range g.members[:2] {
		require.NotEqual(t, PhaseMember, m.identity.Phase)
	}
}

// The other members follow the one with --bootstrap.
func TestOneBootstrapIsEnough(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.startAwaiting(g.members[:2]...)
	g.members[2].start()
	g.run(2 * time.Second)
	g.set("set a 1")
	g.requireConverged()
}

// The log of a member that cannot serve names each new reason, and repeats the
// same reason once an hour.
func TestWaitingMembersReportTwoDozenTimesADay(t *testing.T) {
	g := formed(t, 3, Options{})
	left := g.leader()
	for _, m := range g.followers() {
		m.crash()
	}
	g.run(time.Minute)
	warnings := func() (n int) {
		for _, e := range left.events {
			if e.Warn {
				n++
			}
		}
		return n
	}
	before := warnings()
	for range 24 * 60 {
		g.now += time.Minute
		left.r.Tick(left.time())
		left.carryOut()
	}
	require.InDelta(t, 24, warnings()-before, 1)
}

func TestNoGroupFormsWithAnObstacleAtAnyMember(t *testing.T) {
	for blocked := range 3 {
		g := newRig(t, 3, Options{})
		g.startAll() // with --bootstrap
		m := g.members[blocked]
		m.r.SetFoundingObstacle("a dump lies here")
		g.run(5 * time.Second)
		require.Nil(t, g.leader())
		require.EqualError(t, m.form(), "a dump lies here")
		require.ErrorContains(t, g.members[(blocked+1)%3].form(), "does not take part yet")
		_, why := m.r.Ready()
		require.Contains(t, why, "a dump lies here")

		m.r.SetFoundingObstacle("")
		g.run(2 * time.Second)
		g.set("set a 1")
	}
}

func TestMemberWithAnObstacleRecoversFromItsGroup(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	m := g.followers()[0]
	m.crash()
	m.format(77)
	m.start()
	m.r.SetFoundingObstacle("a dump lies here")
	g.run(5 * time.Second)
	g.requireConverged()
	require.Equal(t, PhaseMember, m.identity.Phase)
}
