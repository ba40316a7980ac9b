package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func (g *rig) moveLeader(to paxos.ReplicaID) error {
	g.t.Helper()
	return g.poll(func(r *Replica) error { return r.MoveLeader(to) })
}

// requireSteady checks that a member leads soon, and stays the leader.
func (g *rig) requireSteady(leader *member) {
	g.t.Helper()
	g.run(10 * time.Second)
	require.Same(g.t, leader, g.leader())
	ballot := leader.r.core.Promised()
	g.run(10 * time.Second)
	require.Equal(g.t, ballot, leader.r.core.Promised())
}

func TestLeaderMovesToEachMember(t *testing.T) {
	g := formed(t, 3, Options{})
	for _, m := range g.members {
		require.NoError(t, g.moveLeader(m.index))
		g.requireSteady(m)
	}
	require.ErrorIs(t, g.followers()[0].r.MoveLeader(0), ErrNotLeader)
	require.ErrorIs(t, g.followers()[0].r.HandOver(), ErrNotLeader)
}

func TestMovesOfTheLeaderThatAreRefused(t *testing.T) {
	g := formed(t, 5, Options{})
	leader, followers := g.leader(), g.followers()
	down, drained, lower := followers[0], followers[1], followers[2]
	g.mustChange(MemberChange{Kind: SetPriority, ID: leader.index, Priority: 1})
	g.mustChange(MemberChange{Kind: SetDrained, ID: drained.index, Drained: true})
	joining := g.reserve("new")
	down.crash()
	g.run(time.Second)
	for to, want := range map[paxos.ReplicaID]string{
		down.index: "is down or behind", drained.index: "is drained", lower.index: "has a higher priority",
		joining.index: "does not count", 6: "no member 6", 7: "no member 7",
	} {
		require.ErrorContains(t, g.moveLeader(to), want)
	}
	require.Same(t, leader, g.leader())
	require.ErrorContains(t, formed(t, 1, Options{}).poll((*Replica).HandOver), "none can lead")
}

func TestHighestPriorityLeadsWhileItIsUp(t *testing.T) {
	g := formed(t, 3, Options{})
	first, second := g.followers()[0], g.followers()[1]
	g.mustChange(MemberChange{Kind: SetPriority, ID: first.index, Priority: 2})
	g.mustChange(MemberChange{Kind: SetPriority, ID: second.index, Priority: 1})
	g.requireSteady(first)
	first.crash()
	g.requireSteady(second)
	first.start()
	g.requireSteady(first)
}

// The next leader must not hand the leadership back at once.
func TestHighestPriorityCanBeRemoved(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.leader()
	g.mustChange(MemberChange{Kind: SetPriority, ID: m.index, Priority: 9})
	require.True(t, m.r.TransferLeadership())
	g.run(500 * time.Millisecond)
	require.NotSame(t, m, g.leader(), "it is about to stop")
	g.requireSteady(m)

	g.mustChange(MemberChange{Kind: RemoveMember, ID: m.index})
	require.False(t, g.leader().r.Members().All().Has(m.index))
}

// It would hand over again, and writes wait during each transfer.
func TestMemberWithALowDiskIsNotPreferred(t *testing.T) {
	g := formed(t, 3, Options{})
	leader, low := g.leader(), g.followers()[0]
	for _, m := range g.members {
		m.r.SetResources(Resources{FreeDisk: 100, LeastDisk: 10})
	}
	low.r.SetResources(Resources{FreeDisk: 1, LeastDisk: 10})
	g.run(2 * time.Second)
	g.mustChange(MemberChange{Kind: SetPriority, ID: low.index, Priority: 1})
	g.requireSteady(leader)
}

func TestDrainedMemberVotesAndDoesNotLead(t *testing.T) {
	g := formed(t, 3, Options{})
	drained := g.leader()
	g.mustChange(MemberChange{Kind: SetDrained, ID: drained.index, Drained: true})
	g.run(10 * time.Second)
	require.NotSame(t, drained, g.leader())

	// Its vote still counts, and it hands over if it wins an election.
	g.leader().crash()
	for _, m := range g.members {
		if m != drained && m.r != nil {
			g.requireSteady(m)
		}
	}
	g.set("set a 1")
}
