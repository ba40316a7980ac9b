package server_test

import (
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

		old := startGroup(t, 1, inproc.Supporting(release.Floor))
		require.Equal(t, "OK", old.dial(0).do("SET k v"))
		old.Upgrade(release.Current)
		require.Equal(t, "OK", old.dial(0).do("SET k w"))
		require.Equal(t, release.Floor, old.level(0))
		old.finishUpgrade()
	})
}

// The client sends its pipeline before the group has a majority. No store of level 0.1 could run it.
func TestAGroupBelowTheFloorRisesWithAMajorityAndServes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, inproc.Supporting(release.First))
		require.Equal(t, "+OK\r\n", g.nodes[g.leader()].ProposeFirstForm("SET", "k", "1"))
		require.Equal(t, ":1\r\n", g.nodes[g.leader()].ProposeFirstForm("HSET", "h", "f", "v"))
		g.AwaitEven()
		for i := range 3 {
			g.stop(i)
			g.Options[i].Replica.Level = release.Current
		}

		g.Run(0)
		early := g.dial(0)
		lines := []string{"GET k", "INCR k", "HEXPIRE h 100 FIELDS 1 f", "JSON.SET j $ 7", "JSON.GET j", "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 k INCR"}
		require.NoError(t, early.SendRaw(strings.Join(lines, "\r\n")+"\r\n", len(lines)))
		require.Contains(t, g.dial(0).text("INFO diskv"), "feature_level:0.1\r")
		g.Run(1)
		for _, want := range []string{`"1"`, "2", "[1]", "OK", `"7"`, "3"} {
			require.Equal(t, want, early.receive())
		}
		require.Equal(t, release.Floor, g.level(0), "the next level needs all members")
		require.Equal(t, `["standalone-replies" "no"]`, early.do("CONFIG GET standalone-replies"), "an old group keeps its default")

		g.Run(2)
		g.AwaitReady()
		require.Equal(t, `"3"`, g.dial(2).do("GET k"))
		g.finishUpgrade()
	})
}

func TestAMemberBelowTheFloorForwardsNothingToThePreviousRelease(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, inproc.Supporting(release.First))
		require.Equal(t, "+OK\r\n", g.nodes[g.leader()].ProposeFirstForm("SET", "k", "1"))
		g.Upgrade(release.Floor)
		early := (g.leader() + 1) % 3
		g.stop(early)
		g.Options[early].Replica.Level = release.Current
		g.Run(early)
		time.Sleep(3 * time.Second)

		c := g.dial(early)
		require.Regexp(t, "LOADING .* run diskvctl upgrade finish", c.do("GET k"))
		g.dial(g.leader()).do("DISKV.UPGRADE FINISH")
		g.AwaitReady()
		require.Equal(t, `"1"`, c.do("GET k"))
	})
}

// At level 0.1 only the process had that setting.
func TestMaxmemoryOfAFileHoldsAfterTheRiseToTheFloor(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, inproc.Supporting(release.First))
		require.Equal(t, "+OK\r\n", g.nodes[0].ProposeFirstForm("SET", "k", "v"))
		directives(t, "maxmemory 1mb")(&g.Options[0])
		g.Upgrade(release.Current)
		require.Equal(t, []string{`"v"`, `["maxmemory" "1048576"]`}, g.admitted(0, "SELECT 0").pipeline("GET k", "CONFIG GET maxmemory"))
	})
}

func TestShardedGroupBeginsAtTheLevelOfItsShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, level := range []release.Level{release.Floor, release.Current} {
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
