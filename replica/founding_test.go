package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
)

func sameLevels(l release.Level) []release.Level { return []release.Level{l, l, l} }

func TestNewGroupBeginsAtTheHighestCommonLevel(t *testing.T) {
	for _, lowest := range []release.Level{release.Floor, release.Current, nextLevel} {
		g := newRig(t, 3, Options{})
		g.members[0].level, g.members[1].level, g.members[2].level = nextLevel, lowest, nextLevel
		g.startAll()
		g.run(2 * time.Second)
		require.Equal(t, sameLevels(lowest), g.levels())
		g.set("set k 1")

		g.members[1].upgrade(nextLevel)
		g.run(time.Minute)
		require.Equal(t, sameLevels(lowest), g.levels(), "an upgrade waits for the delay")
	}
}

func TestCommandsOfANewGroupWaitForItsLevel(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.filter = func(e paxos.Envelope) bool {
		_, report := e.Message.(paxos.Report)
		return !report
	}
	g.startAll()
	g.run(2 * time.Second)
	lead := g.leader()
	lead.propose("set k 1")
	g.run(100 * time.Millisecond)
	require.Zero(t, lead.r.core.Last())
	ready, _ := lead.r.Ready()
	require.False(t, ready)

	g.filter = nil
	g.run(2 * time.Second)
	require.Contains(t, lead.r.Machine().(*testMachine).items, "k")
	require.Equal(t, sameLevels(release.Current), g.levels())
}

func TestNewGroupWaitsForASilentMember(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.filter = func(e paxos.Envelope) bool {
		_, hello := e.Message.(paxos.FormHello)
		return hello || e.From != 2
	}
	g.startAll()
	g.run(time.Minute)
	require.Zero(t, g.leader().r.core.Last())
	require.True(t, g.leader().said("member 2 is not heard: start or replace it"))
	g.filter = nil
	g.run(2 * time.Second)
	require.Equal(t, sameLevels(release.Current), g.levels())
}

func TestNewGroupBeginsWithoutAMemberThatIsReplaced(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.filter = func(e paxos.Envelope) bool {
		_, hello := e.Message.(paxos.FormHello)
		return hello || e.From != 2
	}
	g.startAll()
	g.run(5 * time.Second)
	g.mustChange(MemberChange{Kind: ReplaceMember, ID: 2, Address: "new"})
	require.Equal(t, release.Current, g.leader().r.Level())
}

func TestUnusedGroupOfTheFirstReleaseIsNotNew(t *testing.T) {
	g := newRig(t, 1, Options{})
	m := g.members[0]
	m.level, m.identity.Release = release.First, release.First
	g.startAll()
	g.run(2 * time.Second)
	require.Zero(t, m.r.core.Last())
	m.upgrade(release.Current)
	g.run(time.Minute)
	require.Equal(t, release.Floor, m.r.Level())
	require.EqualValues(t, 2, m.r.core.Applied(), "a level in the first slot would bring the defaults of a new group")
}

func TestLevelEntryRestartsTheDigest(t *testing.T) {
	after := func(digest uint64) uint64 {
		m := newTestMachine()
		m.slot = 5
		p, err := NewPlayer(m, SnapshotHeader{Slot: 5, Digest: digest})
		require.NoError(t, err)
		require.NoError(t, p.Apply(paxos.Entry{Slot: 6, Kind: paxos.KindLevel, Value: []byte{2, 0}}))
		require.Equal(t, release.Second, p.Header().Level)
		return p.Header().Digest
	}
	require.NotZero(t, after(0))
	require.Equal(t, after(0), after(77))
}

func TestNewShardedGroupBeginsWithoutAMemberThatIsReplaced(t *testing.T) {
	g := newRig(t, 3, Options{})
	for _, m := range g.members {
		m.identity.Service = paxos.ServiceSharded
	}
	g.filter = func(e paxos.Envelope) bool {
		_, hello := e.Message.(paxos.FormHello)
		return hello || e.From != 2
	}
	g.startAll()
	g.run(5 * time.Second)
	require.NoError(t, g.poll(func(r *Replica) error {
		r.BeginAt(release.Current)
		_, err := r.ChangeMembers(MemberChange{Kind: ReplaceMember, ID: 2, Address: "new"})
		return err
	}))
	require.Equal(t, release.Current, g.leader().r.Level())
}

func TestNewGroupBeginsWithoutAMemberThatHasMoved(t *testing.T) {
	g := newRig(t, 3, Options{})
	g.filter = func(e paxos.Envelope) bool {
		_, hello := e.Message.(paxos.FormHello)
		return hello || e.From != 2
	}
	g.startAll()
	g.run(5 * time.Second)
	_, err := g.leader().r.ChangeMembers(MemberChange{Kind: AddMember, Address: "new"})
	require.ErrorContains(t, err, "member 2 is not heard: start or replace it")
	require.NoError(t, g.poll(func(r *Replica) error {
		_, err := r.ChangeMembers(MemberChange{Kind: MoveMember, ID: 2, Address: "elsewhere"})
		return err
	}))
	require.Equal(t, release.Current, g.leader().r.Level())
}
