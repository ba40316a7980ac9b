package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// notice delivers a membership to m, as from another member.
func (m *member) notice(cluster paxos.ClusterID, from paxos.ReplicaID, news paxos.Membership) {
	m.r.Receive(paxos.Envelope{Cluster: cluster, Group: m.identity.Group, From: from, To: m.index, Message: paxos.MemberNotice{Membership: news}})
	m.carryOut()
}

// Release 0.1 cannot read a notice.
func TestUnchangedGroupSendsNoNotice(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.filter = func(e paxos.Envelope) bool {
		_, notice := e.Message.(paxos.MemberNotice)
		require.False(t, notice)
		return true
	}
	g.startAll()
	g.run(3 * time.Second)
	g.members[1].loseDisk()
	g.members[1].start()
	g.run(2 * time.Second)
	g.requireConverged()
}

func TestChosenAddressesWinOverPeers(t *testing.T) {
	g := formed(t, 3, Options{})
	moved, other := g.followers()[0], g.followers()[1]
	g.mustChange(MemberChange{Kind: MoveMember, ID: moved.index, Address: "moved"})
	g.run(200 * time.Millisecond)
	other.crash()
	other.start()
	other.r.SetAddresses([]string{"x", "y", "z"})
	places := other.r.Members().Places
	require.Equal(t, "moved", places[moved.index].Address, "from its own disk, though no entry has followed")
	require.Equal(t, addressOf(other.index), places[other.index].Address)
}

// A member that hears nothing else learns the addresses, and the new members, from notices.
func TestNoticeBringsAddresses(t *testing.T) {
	g := formed(t, 3, Options{})
	away := g.followers()[0]
	away.crash()
	g.reserve("new").start()
	g.run(time.Second)
	g.filter = func(e paxos.Envelope) bool {
		_, notice := e.Message.(paxos.MemberNotice)
		return e.To != away.index || notice && e.From == 3
	}
	away.start()
	require.Zero(t, away.r.Members().Number)
	g.run(1100 * time.Millisecond)
	require.Equal(t, g.leader().r.Members(), away.r.Members())
	require.Zero(t, away.r.core.Members().Number)
}

// A notice may be ahead of the log. Counting by it would skip the slots of the earlier voters.
func TestNobodyCountsByANotice(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	g.isolate(m)
	news := m.r.Members().Next()
	news.Voters = paxos.Only(m.index)
	m.notice(m.identity.Cluster, g.leader().index, news)
	require.Equal(t, news, *m.r.Members())
	g.run(2 * time.Second)
	require.Equal(t, paxos.PreCandidate, m.r.core.Role())
}

func TestOldAndForeignNoticesAreIgnored(t *testing.T) {
	g := formed(t, 3, Options{})
	g.mustChange(MemberChange{Kind: SetPriority, ID: g.leader().index, Priority: 1})
	old := *g.leader().r.Members()
	g.mustChange(MemberChange{Kind: SetPriority, ID: g.leader().index, Priority: 2})
	g.run(100 * time.Millisecond)
	m, from := g.followers()[0], g.leader().index
	known := m.r.Members()
	foreign := known.Next()
	foreign.Places[m.index].Since = foreign.Number
	m.notice(m.identity.Cluster, from, old)
	m.notice(m.identity.Cluster+1, from, foreign)
	m.notice(0, from, foreign)
	require.Same(t, known, m.r.Members())
	require.Empty(t, m.retired)
}

// The rig still delivers the leader's messages to the former machine.
func TestReplacedMemberRetires(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	g.mustChange(MemberChange{Kind: ReplaceMember, ID: m.index, Address: "new"})
	g.run(200 * time.Millisecond)
	require.Contains(t, m.retired, "was given to a new member at new")

	// It may have died before it could record that.
	m.crash()
	m.retired = ""
	g.isolate(m)
	m.start()
	require.Contains(t, m.retired, "was given to a new member at new")
}

func TestRemovedMemberRetires(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	g.mustChange(MemberChange{Kind: RemoveMember, ID: m.index})
	m.notice(m.identity.Cluster, g.leader().index, *g.leader().r.Members())
	require.Contains(t, m.retired, "was removed from its group")
}

// The founder of a group that has grown loses its disk, and starts with its old command line.
func TestEmptyFounderWaitsForItsGroup(t *testing.T) {
	g := formed(t, 1, Options{})
	g.set("set a 1")
	second, third := g.reserve("second"), g.reserve("third")
	second.start()
	third.start()
	g.run(2 * time.Second)
	m, cluster := g.members[0], second.identity.Cluster
	m.crash()
	g.run(2 * time.Second)

	m.format(77)
	m.awaitInit = true
	m.start()
	_, why := m.r.Ready()
	require.Contains(t, why, "waits for diskvctl init")
	g.run(3 * time.Second)
	g.requireConverged()
	require.Equal(t, cluster, m.identity.Cluster)
	require.False(t, m.identity.Alone())
}

func TestEmptyNodeFormsOnlyAfterInit(t *testing.T) {
	g := newRig(t, 1, Options{})
	g.startAwaiting(g.members...)
	g.run(time.Minute)
	require.Nil(t, g.leader())
	require.NoError(t, g.members[0].r.Form())
	g.run(200 * time.Millisecond)
	g.set("set a 1")
}

// A notice shows that the group exists, even if nobody answers afterwards.
func TestNoticeKeepsAFounderFromForming(t *testing.T) {
	g := newRig(t, 1, Options{})
	m := g.members[0]
	g.startAwaiting(m)
	m.notice(9, 1, paxos.Membership{Number: 3, Voters: paxos.FirstMembers(3)})
	m.r.form.told[0] = true // whatever its options say
	g.run(5 * time.Second)
	require.Equal(t, PhaseForming, m.identity.Phase)
	require.True(t, m.r.HasLostDisk())
}
