package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
)

// oldGroup returns a running group of an earlier release, with the key "old".
func oldGroup(t *testing.T, level release.Level) *rig {
	t.Helper()
	g := newRig(t, 3, Options{IdleTime: time.Hour})
	for _, m := range g.members {
		m.level = level
	}
	g.startAll()
	g.run(2 * time.Second)
	g.set("set old 1")
	return g
}

// restartAs stops all members, and starts some of them with a release.
func (g *rig) restartAs(level release.Level, members ...*member) {
	for _, m := range g.members {
		m.crash()
	}
	for _, m := range members {
		m.level = level
		m.start()
	}
}

func withoutReports(e paxos.Envelope) bool {
	_, report := e.Message.(paxos.Report)
	return !report
}

func TestAnOldGroupRisesToTheFloorWithAMajority(t *testing.T) {
	for _, level := range []release.Level{release.First, release.Floor - 1} {
		g := oldGroup(t, level)
		g.restartAs(release.Current, g.members[:2]...)
		g.run(2 * time.Second)
		require.Equal(t, release.Floor, g.leader().r.Level())
		require.Contains(t, g.leader().machine().items, "old")
		g.set("set new 1")

		g.members[2].level = release.Current
		g.members[2].start()
		g.run(time.Minute)
		require.Equal(t, sameLevels(release.Floor), g.levels(), "the next level waits for the upgrade delay")
		g.requireConverged()
	}
}

func TestRequestsWaitForTheFloor(t *testing.T) {
	g := oldGroup(t, release.Floor-1)
	g.filter = withoutReports
	g.restartAs(release.Current, g.members...)
	g.run(2 * time.Second)
	lead := g.leader()
	last := lead.r.core.Last()
	lead.propose("set new 1")
	lead.read("read", "get old")
	g.run(time.Second)
	require.Equal(t, last, lead.r.core.Last())
	require.NotContains(t, lead.replies, "read")
	for _, m := range g.members {
		ready, why := m.r.Ready()
		require.False(t, ready)
		require.Contains(t, why, "feature level 0.6")
	}
	_, err := lead.r.ChangeMembers(MemberChange{Kind: AddMember, Address: "new"})
	require.ErrorIs(t, err, ErrPending)
	lead.r.ReadStale("stale", []byte("get old"), &Allowance{Bytes: 1})
	g.run(10 * time.Millisecond)
	require.Equal(t, NotLeader, lead.replies["stale"].Outcome)

	g.filter = nil
	g.run(2 * time.Second)
	require.Equal(t, Done, lead.replies["set new 1"].Outcome)
	require.Equal(t, "1", string(lead.replies["read"].Data))
}

// The votes of an older release can elect a member of this one, before their reports arrive.
func TestALeaderAmongOldMembersLeavesTheirLevel(t *testing.T) {
	old := release.Floor - 1
	g := oldGroup(t, old)
	early := g.followers()[0]
	g.filter = withoutReports
	early.upgrade(release.Current)
	for g.run(time.Second); g.leader() != early; g.run(time.Second) {
		g.leader().r.TransferLeadership()
	}
	g.run(10 * time.Second)
	require.Equal(t, sameLevels(old), g.levels())

	g.filter = nil
	g.run(2 * time.Second)
	var refusal *OldReleaseError
	require.ErrorAs(t, early.r.Output().Outdated, &refusal)
	require.Equal(t, old, refusal.Release)

	early.upgrade(old)
	g.run(2 * time.Second)
	g.set("set again 1")
	g.requireConverged()
}

func TestAnOldMemberEndsNobodyAfterTheRise(t *testing.T) {
	g := oldGroup(t, release.Floor-1)
	g.restartAs(release.Current, g.members[:2]...)
	g.run(2 * time.Second)
	g.members[2].start()
	g.run(3 * time.Second)
	require.ErrorIs(t, g.members[2].r.Output().Outdated, release.ErrOther)
	g.set("set new 1")
}

func TestAMemberBesideThePreviousReleaseAwaitsItsRise(t *testing.T) {
	g := oldGroup(t, release.Floor-1)
	g.restartAs(release.Floor, g.members...)
	g.run(2 * time.Second)
	early := g.followers()[0]
	early.upgrade(release.Current)
	g.run(3 * time.Second)
	_, why := early.r.Ready()
	require.Contains(t, why, "run diskvctl upgrade finish")
	require.True(t, early.r.AwaitsRise())

	require.True(t, g.leader().r.FinishUpgrade())
	g.run(3 * time.Second)
	ready, _ := early.r.Ready()
	require.True(t, ready)
}

func TestAnOldShardedGroupRisesWithoutItsShardmasters(t *testing.T) {
	g := newRig(t, 1, Options{})
	m := g.members[0]
	m.level, m.identity.Service = release.First, paxos.ServiceSharded
	g.startAll()
	g.run(2 * time.Second)
	g.set("set old 1")
	m.upgrade(release.Current)
	m.r.LimitLevel(release.Floor)
	g.run(2 * time.Second)
	require.Equal(t, release.Floor, m.r.Level())
}
