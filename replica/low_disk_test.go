package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

const leastDisk = 1 << 20

// lowFollower returns a group, and a follower that gets no entries. Its disk lacks some bytes, and has files of another size.
func lowFollower(t *testing.T, opts Options, lacking, used uint64) (*rig, *member) {
	t.Helper()
	g := formed(t, 3, opts)
	low := g.followers()[0]
	for _, m := range g.members {
		m.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: leastDisk})
	}
	low.r.SetResources(Resources{FreeDisk: leastDisk - lacking, LeastDisk: leastDisk, UsedDisk: used})
	g.run(2 * time.Second)
	return g, low
}

func (g *rig) setKeys(count, bytes int) {
	for i := range count {
		g.set(fmt.Sprintf("set k%d %0*d", i, bytes, g.leader().r.core.Last()))
	}
}

func TestALowFollowerGetsACopyWhenTheLogIsGone(t *testing.T) {
	g, low := lowFollower(t, Options{SnapshotMinBytes: 1000, WindowBytes: 1}, 1, 0)
	g.setKeys(50, 100)
	g.run(2 * time.Second)
	require.True(t, low.said("snapshot installed"))
}

func TestALowFollowerAsksForACopyThatFreesItsDisk(t *testing.T) {
	g, low := lowFollower(t, Options{SnapshotMinBytes: 1 << 20, IdleTime: time.Hour}, 1000, 5000)
	leader := g.leader()
	g.setKeys(10, 1000)
	leader.r.TakeSnapshot()
	g.run(10 * time.Second)
	require.Zero(t, low.r.ownReport().Reload, "the data is too large")

	g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
	g.setKeys(10, 1)
	g.run(10 * time.Second)
	require.Equal(t, leader.r.Applied(), low.r.ownReport().Reload, "a new snapshot has the smaller data")
	require.Zero(t, leader.r.Doubted())

	g.filter = nil
	g.run(5 * time.Second)
	g.requireConverged()
}

func TestALowFollowerThatHasTheDeletionsTakesASnapshot(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 1 << 20, IdleTime: time.Hour})
	low := g.followers()[0]
	g.setKeys(10, 1000)
	g.run(time.Second)
	low.r.TakeSnapshot()
	g.run(time.Second)
	g.setKeys(10, 1)
	g.run(time.Second)
	low.r.SetResources(Resources{FreeDisk: leastDisk - 1, LeastDisk: leastDisk})
	g.run(2 * time.Second)
	require.Equal(t, low.r.Applied(), low.r.snapshots.newest.Slot)
}

func TestALowFollowerKeepsItsDataIfACopyWouldLeaveItLow(t *testing.T) {
	for own, givesUp := range map[int64]bool{leastDisk: false, 2 * leastDisk: true} {
		g, low := lowFollower(t, Options{SnapshotMinBytes: 1000, WindowBytes: 1}, 1, 0)
		low.shortage = &diskspace.Shortage{Lacking: 100, Own: own}
		g.setKeys(50, 100)
		g.run(10 * time.Second)
		require.Equal(t, givesUp, low.lost != "")
	}
}

func TestALowFollowerVotesWhileTheOtherOneCopies(t *testing.T) {
	g := smallLogs(t, 3)
	low, copying := g.followers()[0], g.followers()[1]
	g.leaveBehind(copying)
	copying.shortage.Lacking++ // it never fits
	for _, m := range g.members {
		m.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: leastDisk})
	}
	low.r.SetResources(Resources{FreeDisk: 1, LeastDisk: leastDisk})
	g.run(3 * time.Second)
	g.set("set a b")
}

func TestAMemberThatHasMadeRoomDoesNotReplayTheLogInMemory(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 1000})
	m := g.followers()[0]
	m.crash()
	g.setKeys(50, 100)
	_, proposed := g.leader().r.core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, paxos.Permit{Member: m.index}))
	require.True(t, proposed)
	g.run(time.Second)
	m.loseDisk()
	m.start()
	g.run(5 * time.Second)
	g.requireConverged()
	require.True(t, m.said("snapshot installed"))
}

func TestALowFollowerThatHasGivenUpItsDataVotesAgain(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 1000, WindowBytes: 1})
	low := g.followers()[0]
	g.setKeys(50, 100)
	low.loseDisk()
	low.start()
	g.filter = func(e paxos.Envelope) bool { _, asks := e.Message.(paxos.RejoinRequest); return !asks }
	for _, m := range g.members {
		m.r.SetResources(Resources{FreeDisk: leastDisk / 2, LeastDisk: leastDisk})
	}
	low.r.SetResources(Resources{FreeDisk: leastDisk / 16, LeastDisk: leastDisk})
	g.run(3 * time.Second)
	g.filter = nil
	g.run(3 * time.Second)
	require.False(t, low.r.core.Recovering())

	g.set("set a 1")
	g.run(time.Second)
	require.Less(t, low.r.Applied(), g.leader().r.Applied(), "it is spared again")
	g.leader().crash()
	g.run(5 * time.Second)
	g.set("set a 2")
}

func TestALowFollowerIsSparedAtOnce(t *testing.T) {
	for phase := range 4 {
		g := formed(t, 3, Options{})
		low := g.followers()[0]
		g.leader().r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: leastDisk})
		g.run(time.Duration(phase) * memberReportInterval / 4)
		low.r.SetResources(Resources{FreeDisk: leastDisk - 1, LeastDisk: leastDisk})
		g.run(10 * time.Millisecond)
		before := low.r.core.Last()
		g.set("set a 1")
		g.run(time.Second)
		require.Equal(t, before, low.r.core.Last())
	}
}

func TestALowFollowerDeclinesEntriesThatDoNotFit(t *testing.T) {
	const free, size = 50_000, 10_000
	g := formed(t, 3, Options{})
	low := g.followers()[0]
	g.filter = func(e paxos.Envelope) bool { _, report := e.Message.(paxos.Report); return !report }
	before := low.r.snapshots.written
	for range 2 { // the second measurement comes before the disk has the entries
		low.r.SetResources(Resources{FreeDisk: free, LeastDisk: leastDisk})
		g.setKeys(10, size)
		g.run(time.Second)
		require.InDelta(t, free-size, low.r.snapshots.written-before, size)
	}
	low.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: leastDisk})
	g.run(6 * time.Second) // the leader has backed off
	g.requireConverged()
}

func TestTheLeaderDoesNotRepeatAFutileOffer(t *testing.T) {
	g, low := lowFollower(t, Options{SnapshotMinBytes: 1000, WindowBytes: 1}, leastDisk-100, 0)
	low.shortage = &diskspace.Shortage{Lacking: 100, Own: 300}
	offers := func() bool { return g.leader().r.transfers.Receivers().Has(low.index) }
	g.setKeys(50, 100)
	g.run(90 * time.Second)
	require.False(t, offers())
	require.Equal(t, &diskspace.Shortage{Lacking: 100, ToKeepUp: leastDisk - 200}, low.r.Status().CopyError)

	g.setKeys(100, 100)
	g.run(3 * time.Second)
	require.True(t, offers(), "a new snapshot may be smaller")
	g.run(90 * time.Second)
	require.False(t, offers())

	low.shortage = nil
	low.r.SetResources(Resources{FreeDisk: 1 << 30, LeastDisk: leastDisk})
	g.run(3 * time.Second)
	g.requireConverged()
}
