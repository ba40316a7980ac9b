package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAClusterWhoseScopeDisagreesRisesOnlyWhenItIsSettled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old := func(o *server.Options) {
			o.Replica.Level, o.Replica.UpgradeDelay = release.ClusterForward-1, time.Millisecond
		}
		masters := inproc.StartShardmasters(t, 1, old)
		one, two := inproc.StartSharded(t, masters, 1, 1, old), inproc.StartSharded(t, masters, 2, 1, old, withForwarding)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		for _, g := range []*inproc.Group{one, two, masters} {
			g.Upgrade(release.Current)
		}
		require.Never(t, func() bool { return hasClusterForward(masters) }, 12*time.Second, time.Second)
		require.Contains(t, do("upgrade", "finish").stderr, "option set forward yes")

		printed := regexp.MustCompile(`diskvctl (--addr \S+ option set forward \w+)`).FindStringSubmatch(do("status").stdout)
		require.NotNil(t, printed)
		succeeds(t, ctl(t, strings.Fields(printed[1])...))
		require.NotContains(t, do("status").stdout, "keyspace-scope")
		for _, g := range []*inproc.Group{masters, one, two} {
			require.Eventually(t, func() bool { return hasClusterForward(g) }, time.Minute, 100*time.Millisecond)
		}
		one.Do(0, "SET", "a", "v")
		one.Do(0, "SET", "b", "v")
		require.Equal(t, "2", dialPlain(t, two.Addrs[0]).do("DBSIZE"))

		succeeds(t, do("option", "set", "forward", "no"))
		for _, g := range []*inproc.Group{one, two} {
			require.Equal(t, "1", dialPlain(t, g.Addrs[0]).do("DBSIZE"))
		}
		retried(t, "because the group has turned forwarding off", do, "status")
	})
}

func hasClusterForward(g *inproc.Group) bool {
	s, err := g.Nodes[0].Status()
	return err == nil && s.Levels.Group >= release.ClusterForward
}
