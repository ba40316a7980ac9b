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
