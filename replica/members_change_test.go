package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// Two voters survive no failure, so a single node waits for the slower of two new members.
func TestOneMemberBecomesThree(t *testing.T) {
	g := formed(t, 1, Options{})
	g.set("set a 1")
	quick, slow := g.reserve("quick"), g.reserve("slow")
	require.Equal(t, quick.index, g.mustChange(MemberChange{Kind: AddMember, Address: "quick"}), "a repetition finds its place")
	slow.slow = true
	quick.start()
	slow.start()
	g.run(3 * time.Second)
	require.Equal(t, "0", g.voters())
	require.Equal(t, "joining", quick.r.Status().Role)
	ready, why := quick.r.Ready()
	require.False(t, ready)
	require.Contains(t, why, "is new and has caught up")

	slow.slow = false
	g.requireConverged()
	require.Equal(t, "0,1,2", g.voters())
	g.members[0].crash()
	g.run(2 * time.Second)
	g.set("set b 2")
}

// The operator of a single node may accept a torn end of the log. That end must never have a Change.
func TestSingleNodeIsMarkedBeforeItsFirstChange(t *testing.T) {
	g := formed(t, 1, Options{})
	m := g.members[0]
	last := m.r.core.Last()
	m.slowTasks = true
	for range 3 {
		_, err := m.r.ChangeMembers(MemberChange{Kind: AddMember, Address: "new"})
		require.ErrorIs(t, err, ErrPending)
		g.run(100 * time.Millisecond)
	}
	require.True(t, m.identity.Alone())
	require.Equal(t, last, m.r.core.Last(), "IDENTITY is not stored yet")

	m.slowTasks = false
	id := g.mustChange(MemberChange{Kind: AddMember, Address: "new"})
	g.mustChange(MemberChange{Kind: RemoveMember, ID: id})
	require.False(t, m.identity.Alone(), "the mark stays")
}

// A member that never starts holds a place, and nothing else.
func TestAbsentNewMemberDoesNotCount(t *testing.T) {
	g := formed(t, 1, Options{})
	absent := g.reserve("absent")
	g.run(5 * time.Second)
	g.set("set a 1")
	require.Equal(t, "0", g.voters())
	g.mustChange(MemberChange{Kind: RemoveMember, ID: absent.index})
	require.Equal(t, paxos.Only(0), g.leader().r.Members().All())
}

func TestRemovedLeaderHandsOverFirst(t *testing.T) {
	g := formed(t, 3, Options{})
	old := g.leader()
	g.mustChange(MemberChange{Kind: RemoveMember, ID: old.index})
	old.crash()
	g.set("set a 1")
	m := g.leader().r.Members()
	require.Equal(t, paxos.FirstMembers(3).Without(old.index), m.All())
	require.Equal(t, paxos.Place{Since: m.Number}, m.Places[old.index])
}

// The operator switches the machine off when the removal is done. The last member must not need it then.
func TestRemovalIsDoneWhenItIsSettled(t *testing.T) {
	g := formed(t, 2, Options{})
	stays, goes := g.leader(), g.followers()[0]
	remove := MemberChange{Kind: RemoveMember, ID: goes.index}
	for _, err := stays.r.ChangeMembers(remove); err != nil; _, err = stays.r.ChangeMembers(remove) {
		require.Less(t, g.now, 10*time.Second, "%v", err)
		stays.carryOut()
		g.settle()
		if stays.r.Members().Leaving != 0 {
			_, err = stays.r.ChangeMembers(remove)
			require.ErrorIs(t, err, ErrPending, "the removal is chosen, but not settled")
		}
		g.run(10 * time.Millisecond)
	}
	m := stays.r.Members()
	require.Equal(t, paxos.Only(stays.index), m.All())
	require.Greater(t, stays.r.Commit(), m.At)
	goes.crash()
	stays.crash()
	stays.start()
	g.run(time.Second)
	g.set("set a 1")
}

// A repeated removal must not hit the next machine in that place.
func TestRemovalWithAnAddressSparesALaterMachine(t *testing.T) {
	g := formed(t, paxos.MaxReplicas, Options{}) // no other place is free
	id := g.followers()[0].index
	remove := MemberChange{Kind: RemoveMember, ID: id, Address: addressOf(id)}
	g.mustChange(remove)
	g.reserve("later").start()
	g.requireConverged()
	g.mustChange(remove)
	require.Equal(t, "0,1,2,3,4,5,6", g.voters())
}

func TestReplacementOfADeadMachine(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	dead := g.followers()[0]
	dead.crash()
	replace := MemberChange{Kind: ReplaceMember, ID: dead.index, Address: "new"}
	g.mustChange(replace)
	m := g.newcomer(dead.index)
	m.start()
	g.requireConverged()
	g.mustChange(replace)
	require.Equal(t, paxos.Place{Address: "new", Since: 1}, m.r.Members().Places[m.index])
	require.Equal(t, uint64(1), m.identity.Since)
	require.Empty(t, m.retired)
	require.False(t, m.said("lost its disk"))
}

// The new machine was started first, and has a place of its own.
func TestReplacementByAJoiningMember(t *testing.T) {
	g := formed(t, 3, Options{})
	dead := g.followers()[0]
	dead.crash()
	m := g.reserve("new")
	replace := MemberChange{Kind: ReplaceMember, ID: dead.index, Address: "new"}
	_, err := g.leader().r.ChangeMembers(replace)
	require.ErrorIs(t, err, ErrPending)
	m.start()
	require.Equal(t, m.index, g.mustChange(replace))
	require.Equal(t, paxos.FirstMembers(4).Without(dead.index), g.leader().r.Members().Voters)
}

func TestChangesThatAreRefused(t *testing.T) {
	for _, tt := range []struct {
		name    string
		size    int
		down    []paxos.ReplicaID
		earlier []MemberChange
		change  MemberChange
		want    string
	}{
		{name: "the last member", size: 1, change: MemberChange{Kind: RemoveMember}, want: "member 0 is the only one that counts"},
		{name: "an eighth member", size: 7, change: MemberChange{Kind: AddMember, Address: "new"}, want: "the group has 7 members"},
		{name: "no address", size: 3, change: MemberChange{Kind: AddMember}, want: "an address has 1 to 512 bytes"},
		{name: "a long address", size: 3, change: MemberChange{Kind: MoveMember, Address: strings.Repeat("a", 513)}, want: "1 to 512 bytes"},
		{name: "a free place", size: 3, change: MemberChange{Kind: SetPriority, ID: 5, Priority: 1}, want: "no member 5, only 0,1,2"},
		{name: "no place", size: 3, change: MemberChange{Kind: RemoveMember, ID: 7}, want: "no member 7"},
		{name: "no kind", size: 3, change: MemberChange{ID: 1}, want: "unknown change"},
		{name: "the address of another", size: 3, change: MemberChange{Kind: MoveMember, ID: 1, Address: "m2"}, want: "m2 is the address of member 2"},
		{name: "replace one of two", size: 2, change: MemberChange{Kind: ReplaceMember, ID: 1, Address: "new"}, want: "needs 2 of its 2 members"},
		{name: "move the leader of two", size: 2, change: MemberChange{Kind: MoveMember, Address: "new"}, want: "would stop without member 0"},
		{name: "move the leader beside a dead one", size: 3, down: []paxos.ReplicaID{2}, change: MemberChange{Kind: MoveMember, Address: "new"}, want: "member 2 is down"},
		{name: "drain one of two", size: 2, change: MemberChange{Kind: SetDrained, ID: 1, Drained: true}, want: "would stop without member 1"},
		{name: "remove beside a dead one", size: 3, down: []paxos.ReplicaID{2}, change: MemberChange{Kind: RemoveMember, ID: 1}, want: "member 2 is down"},
		{name: "replace beside a dead one", size: 3, down: []paxos.ReplicaID{2}, change: MemberChange{Kind: ReplaceMember, ID: 1, Address: "new"}, want: "member 2 is down"},
		{name: "move beside two dead ones", size: 5, down: []paxos.ReplicaID{2, 4}, change: MemberChange{Kind: MoveMember, ID: 1, Address: "new"}, want: "members 2 and 4 are down"},
		{
			name: "drain beside a drained one", size: 3, earlier: []MemberChange{{Kind: SetDrained, ID: 2, Drained: true}},
			change: MemberChange{Kind: SetDrained, ID: 1, Drained: true}, want: "member 2 is down, drained or behind",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := formed(t, tt.size, Options{})
			require.NoError(t, g.poll(func(r *Replica) error { return r.MoveLeader(0) }))
			for _, c := range tt.earlier {
				g.mustChange(c)
			}
			for _, id := range tt.down {
				g.members[id].crash()
			}
			g.run(time.Second)
			before := g.leader().r.Members()
			_, err := g.change(tt.change)
			require.ErrorContains(t, err, tt.want)
			g.set("set a 1")
			require.Same(t, before, g.leader().r.Members())
		})
	}
}

func TestOrdersWaitForAMemberThatHasJustFallenBehind(t *testing.T) {
	g := formed(t, 3, Options{})
	g.run(stumbleTime)
	leader, slow, other := g.leader().r, g.followers()[0], g.followers()[1]
	drain := MemberChange{Kind: SetDrained, ID: other.index, Drained: true}
	g.isolate(slow)
	g.run(time.Second)
	_, err := leader.ChangeMembers(drain)
	require.ErrorIs(t, err, ErrPending)
	require.ErrorIs(t, leader.MoveLeader(slow.index), ErrPending)
	g.heal()
	g.mustChange(drain)

	g = formed(t, 2, Options{})
	g.run(stumbleTime)
	leader = g.leader().r
	g.isolate(g.followers()[0])
	g.run(leader.ElectionTimeout() * 3 / 2)
	require.ErrorContains(t, leader.HandOver(), "waits for a member")
}

func TestMovedMemberCountsWhenItHasAnswered(t *testing.T) {
	g := formed(t, 3, Options{})
	g.run(stumbleTime)
	lead, first, second := g.leader(), g.followers()[0], g.followers()[1]
	g.filter = func(e paxos.Envelope) bool { return lead.r.Members().Places[e.To].Address != "nowhere" }
	g.mustChange(MemberChange{Kind: MoveMember, ID: first.index, Address: "nowhere"})
	move := MemberChange{Kind: MoveMember, ID: second.index, Address: "new"}
	_, err := g.change(move)
	require.ErrorContains(t, err, "would lose its majority")

	g.filter = nil
	g.run(time.Second)
	g.mustChange(move)
}

func TestMemberThatAnswersAtItsNewAddressNeedsNoSpare(t *testing.T) {
	g := formed(t, 2, Options{})
	moved := g.leader()
	g.mustChange(MemberChange{Kind: MoveMember, ID: moved.index, Address: "new", Answers: true})
	require.Equal(t, "new", g.leader().r.Members().Places[moved.index].Address)
	require.NotSame(t, moved, g.leader(), "another member has to try the address")
}

func TestRepeatedRemovalSparesTheNextMember(t *testing.T) {
	g := formed(t, 3, Options{})
	remove := MemberChange{Kind: RemoveMember, ID: 2}
	g.mustChange(remove)
	id := g.mustChange(MemberChange{Kind: AddMember, Address: "new"})
	g.mustChange(remove)
	require.Equal(t, paxos.Only(id), g.leader().r.Members().Joining)
}

// The shardmasters must learn of a move even if every member restarts before that.
func TestMoveIsPartOfTheMembership(t *testing.T) {
	g := formed(t, 1, Options{})
	g.mustChange(MemberChange{Kind: MoveMember, Address: g.leader().r.Members().Places[0].Address})
	require.False(t, g.leader().r.Members().Places[0].Moved)
	g.mustChange(MemberChange{Kind: MoveMember, Address: "new"})
	g.members[0].restart()
	g.run(time.Second)
	require.Equal(t, paxos.Place{Address: "new", Moved: true}, g.leader().r.Members().Places[0])
}

func TestOnlyVoterKeepsItsAddressWhileAMemberJoins(t *testing.T) {
	g := formed(t, 1, Options{})
	g.mustChange(MemberChange{Kind: AddMember, Address: "joiner"})
	move := MemberChange{Kind: MoveMember, Address: "new"}
	_, err := g.change(move)
	require.EqualError(t, err, "member 1 is joining, and needs the address of member 0: restart member 0 at new first")
	move.Answers = true
	g.mustChange(move)
}

func TestChangesNeedALeader(t *testing.T) {
	g := formed(t, 3, Options{})
	add := MemberChange{Kind: AddMember, Address: "new"}
	_, err := g.followers()[0].r.ChangeMembers(add)
	require.ErrorIs(t, err, ErrNotLeader)
}

func TestPlannerRemovesOnlyWhatTheMajorityCanSpare(t *testing.T) {
	all := paxos.FirstMembers(3)
	remove := func(id paxos.ReplicaID, current, recent paxos.Members) changeStep {
		p := planner{members: &paxos.Membership{Voters: all}, current: current, recent: recent}
		_, step := p.plan(MemberChange{Kind: RemoveMember, ID: id})
		return step
	}
	up := all.Without(2)
	require.Equal(t, up, remove(2, up, up).propose.Voters)
	require.ErrorContains(t, remove(1, up, up).err, "member 2 is down, drained or behind")
	require.ErrorIs(t, remove(1, up, all).err, ErrPending)
	require.Equal(t, changeStep{handOver: true}, remove(0, all, all))
	require.Zero(t, remove(5, all, all), "it is gone already")
}
