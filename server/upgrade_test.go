package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// An operator finishes the upgrade of a group. Afterwards the older release names the
// newer one in its error, and leaves the directory unchanged.
func TestUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		next := release.Current + 1
		g := startGroup(t, 3, func(o *server.Options) { o.Replica.IdleTime = time.Hour })
		g.Upgrade(next)
		level := func(i int) release.Level {
			s, err := g.nodes[i].Status()
			if err != nil {
				return 0
			}
			return s.Levels.Group
		}
		require.Eventually(t, func() bool {
			lead := g.leader()
			g.dial(lead).do("DISKV.UPGRADE FINISH") // a former leader refuses it
			return level(0) == next && level(1) == next && level(2) == next
		}, patience, 50*time.Millisecond)
		for range 2 { // the second record holds the commit index of the level entry
			require.Eventually(t, func() bool { return g.dial(g.leader()).do("SET k v") == "OK" }, patience, 50*time.Millisecond)
		}
		g.AwaitEven()
		for i := range 3 {
			require.NoError(t, g.halt(i))
		}

		before := golden.Tree(t, g.opts[0].Dir)
		g.opts[0].Replica.Level = release.Current
		err := g.tryStart(0)
		require.ErrorContains(t, err, "the group has feature level "+next.String())
		require.ErrorContains(t, err, "it is sound and was not changed: start diskv "+next.String()+" or a newer release")
		require.Equal(t, before, golden.Tree(t, g.opts[0].Dir))
	})
}

// The groups get the next level only after the shardmasters. The shardmasters get it
// only when every group supports it.
func TestUpgradeOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		next := release.Current + 1
		impatient := func(o *server.Options) { o.Replica.UpgradeDelay = 1 }
		masters := inproc.StartShardmasters(t, 1, impatient)
		group := inproc.StartSharded(t, masters, 7, 1)
		require.Equal(t, "1", dial(t, masters.Addrs[0]).do("DISKV.SHARDS JOIN 7 "+group.Addrs[0]))
		masters.Upgrade(next)
		group.Upgrade(next)
		level := func(n *inproc.Node) release.Level {
			s, err := n.Status()
			require.NoError(t, err)
			return s.Levels.Group
		}
		require.Eventually(t, func() bool {
			its := level(group.Nodes[0])
			require.LessOrEqual(t, its, level(masters.Nodes[0]))
			return its == next
		}, patience, 10*time.Millisecond)
	})
}
