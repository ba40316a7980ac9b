//go:build e2e

package scenarios

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// startWays are the two ways to restart a member: as the manual says, or with
// --bootstrap left in place.
var startWays = []struct {
	name string
	once bool
}{
	{name: "without --bootstrap", once: true},
	{name: "with --bootstrap", once: false},
}

func TestEachInTurnLosesItsDiskUnderLoad(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{BootstrapOnce: true})
	l := startLoad(t, g)
	for i, m := range g.Members {
		l.AwaitWrites(100)
		before := fieldOf(t, m, "epoch")
		require.NoError(t, m.LoseDisk())
		l.AwaitWrites(50)
		require.NoError(t, m.Start())
		require.NoError(t, m.Readmitted(t.Context(), before))

		// The group tolerates a failure again, so it works with this
		// member's vote.
		other := g.Members[(i+1)%len(g.Members)]
		other.Kill()
		l.AwaitWrites(100)
		restart(t, other)
	}
	finish(t, g, l)
	restartAll(t, g)
	l.Verify()
}

func TestLeaderLosesItsDiskUnderLoad(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{BootstrapOnce: true, Args: []string{"--snapshot-min-bytes", "4096"}})
	l := startLoad(t, g)
	for range 3 {
		l.AwaitWrites(200)
		leader := leaderOf(t, g)
		before := fieldOf(t, leader, "epoch")
		require.NoError(t, leader.LoseDisk())
		require.NoError(t, leader.Start(), "at once, before another leads")
		require.NoError(t, leader.Readmitted(t.Context(), before))
	}
	l.Stop()
	require.NoError(t, g.Converged(patiently(t)))
	restartAll(t, g)
	l.Verify()
}

func TestDiskIsLostAgainBeforeItsMemberVotes(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{BootstrapOnce: true})
	l := startLoad(t, g)
	l.AwaitWrites(200)
	m := followerOf(t, g)
	before := fieldOf(t, m, "epoch")
	// The member loses its disk, and loses the new one during recovery. Then it
	// crashes during the next recovery and keeps its disk.
	require.NoError(t, m.LoseDisk())
	require.NoError(t, m.Start())
	require.NoError(t, m.LoseDisk())
	require.NoError(t, m.Start())
	m.Kill()
	require.NoError(t, m.Start())
	require.NoError(t, m.Readmitted(t.Context(), before))
	l.AwaitWrites(100)
	finish(t, g, l)
}

func TestFiveSurviveTwoLostAtOnce(t *testing.T) {
	t.Parallel()
	for _, way := range startWays {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			g := process.StartGroup(t, process.Options{Size: 5, BootstrapOnce: way.once})
			l := startLoad(t, g)
			l.AwaitWrites(100)
			lost := g.Members[:2]
			loseAll(t, lost...)
			l.AwaitWrites(50)
			startAll(t, lost...)
			for _, m := range lost {
				require.NoError(t, m.Readmitted(t.Context(), 0))
			}
			l.AwaitWrites(50)

			// Two other members fail, so the group needs the two that lost
			// their disks.
			for _, m := range g.Members[2:4] {
				m.Kill()
			}
			l.AwaitWrites(100)
			startAll(t, g.Members[2:4]...)
			finish(t, g, l)
		})
	}
}

func TestForgottenAcceptorIsNotCounted(t *testing.T) {
	// Members 0, 3 and 4 accept writes, and member 0 forgets them. Members 0, 1
	// and 2 are three of five, but must not form a quorum, because none of them
	// knows the writes.
	t.Parallel()
	g := process.StartGroup(t, process.Options{Args: refuseAtOnce, Size: 5, BootstrapOnce: true})
	members := g.Members
	k := newClerk(t, g.Public)
	for _, m := range members[1:3] {
		m.Kill()
	}
	const writes = 100
	for i := range writes {
		require.NoError(t, k.put(fmt.Sprint("k", i), fmt.Sprint("v", i)))
	}
	g.Kill()
	require.NoError(t, members[0].LoseDisk())
	startAll(t, members[:3]...)
	for _, m := range members[:3] {
		awaitReason(t, m, "members 1 and 2 have their data; member 0 lost its disk; members 3 and 4 are not heard",
			"the group goes on when 3 members that have their data reach each other")
	}
	requireSilence(t, g)
	require.NotEqual(t, "member", phaseOf(t, members[0]))

	require.NoError(t, members[3].Start())
	for i := range writes {
		k.mustHold(t, fmt.Sprint("k", i), fmt.Sprint("v", i))
	}
	k.mustHold(t, silenceKey, "")
	require.NoError(t, members[0].Readmitted(t.Context(), 0))
	require.NoError(t, members[4].Start())
	require.NoError(t, g.Converged(patiently(t)))
}
