package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func (g *group) level(i int) release.Level {
	s, err := g.nodes[i].Status()
	require.NoError(g.t, err)
	return s.Levels.Group
}

// finishUpgrade raises the level of a group to that of this release.
func (g *group) finishUpgrade() {
	g.t.Helper()
	require.Eventually(g.t, func() bool {
		g.dial(g.leader()).do("DISKV.UPGRADE FINISH")
		return g.level(g.leader()) == release.Current
	}, patience, 20*time.Millisecond)
	g.AwaitEven()
}

func TestOnlyNewGroupsBeginAtTheNewLevel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		fresh := startGroup(t, 1)
		require.Equal(t, release.Current, fresh.level(0))
		require.Equal(t, `["standalone-replies" "yes"]`, fresh.dial(0).do("CONFIG GET standalone-replies"))

		old := startGroup(t, 1, inproc.Supporting(release.First))
		require.Equal(t, "OK", old.dial(0).do("SET k v"))
		old.Upgrade(release.Current)
		require.Regexp(t, "needs feature level 0.2.*diskvctl upgrade finish", old.dial(0).do("CONFIG SET standalone-replies yes"))
		require.Equal(t, release.First, old.level(0))
		old.finishUpgrade()
		require.Equal(t, []string{`["standalone-replies" "no"]`, "OK"}, old.dial(0).pipeline("CONFIG GET standalone-replies", "CONFIG SET standalone-replies yes"))
	})
}

func TestShardedGroupBeginsAtTheLevelOfItsShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, level := range []release.Level{release.First, release.Current} {
			masters := inproc.StartShardmasters(t, 1, inproc.Supporting(level))
			g := groupOf(t, inproc.StartSharded(t, masters, 7, 1))
			require.Equal(t, "1", dial(t, masters.Addrs[0]).do("DISKV.SHARDS JOIN 7 "+g.Addrs[0]))
			c := g.dial(0)
			require.Eventually(t, func() bool { return c.do("SET k v") == "OK" }, patience, 10*time.Millisecond)
			require.Equal(t, level, g.level(0))
		}
	})
}

func TestMaxmemoryHoldsForTheGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding)
		limited := func(when string) {
			t.Helper()
			for i := range g.nodes {
				c := g.dial(i)
				require.Contains(t, c.args("SET", "more", "v"), "-OOM", when)
				require.Eventually(t, inproc.BackOff(func() bool { return c.do("CONFIG GET maxmemory") == `["maxmemory" "1024"]` }), patience, time.Millisecond, when)
			}
		}
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 2000)))
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1kb"))
		limited("at once")
		g.Upgrade(release.Current)
		limited("after a restart of each member")
		require.Equal(t, []string{"OK", "OK"}, g.dial(g.follower()).pipeline("CONFIG SET maxmemory 0", "SET more v"))
	})
}

func TestMaxmemoryOfTheOldLevelReachesTheLeaderAndThenTheState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding, inproc.Supporting(release.First))
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 2000)))
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1kb"))
		require.Contains(t, c.do("SET more v"), "-OOM")

		single := startGroup(t, 1, inproc.Supporting(release.First))
		require.Equal(t, "OK", single.dial(0).do("SET k v"))
		single.Upgrade(release.Current)
		require.Equal(t, "OK", single.dial(0).do("CONFIG SET maxmemory 1mb"))
		single.finishUpgrade()
		require.Equal(t, "OK", single.dial(0).do("SET k v")) // follows the setting in the log
		single.Upgrade(release.Current)
		require.Equal(t, "OK", single.dial(0).do("SET k v"))
		require.Equal(t, fmt.Sprintf(`["maxmemory" "%d"]`, 1<<20), single.dial(0).do("CONFIG GET maxmemory"))
	})
}
