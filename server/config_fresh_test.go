package server_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// slowLogs returns a group whose member in lagging calls wait before each fsync of its log. So it applies late.
func slowLogs(t *testing.T, lagging *atomic.Int64, wait func()) *group {
	t.Helper()
	lagging.Store(-1)
	return steadyGroup(t, 3, func(o *server.Options) {
		member := int64(o.Index)
		o.FS = vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.Contains(op.Path, "/wal/") && lagging.Load() == member {
				wait()
			}
			return nil
		}).FS(vfs.OS)
	})
}

// requireShown requires the reply of a CONFIG GET. Its wait for the group is limited, so in real time it may ask again.
func requireShown(t *testing.T, c *conn, name, value string) {
	t.Helper()
	query, want := "CONFIG GET "+name, fmt.Sprintf("[%q %q]", name, value)
	if bubble.Real {
		require.Eventually(t, func() bool { return c.do(query) == want }, patience, 5*time.Millisecond, name)
		return
	}
	require.Equal(t, want, c.do(query))
}

func TestConfigGetShowsAReturnedConfigSetAtEachMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var lagging atomic.Int64
		g := slowLogs(t, &lagging, func() { time.Sleep(20 * time.Millisecond) })
		for reader := range 3 {
			get, set := g.dial(reader), g.dial((reader+1)%3)
			lagging.Store(int64(reader))
			for name, value := range map[string]string{
				"lfu-log-factor": fmt.Sprint(reader), "maxmemory": fmt.Sprint(40<<20 + reader), "masteruser": fmt.Sprint("u", reader),
				"acl-pubsub-default": []string{"allchannels", "resetchannels"}[reader%2],
			} {
				require.Equal(t, "OK", set.args("CONFIG", "SET", name, value))
				requireShown(t, get, name, value)
			}
			require.Equal(t, "OK", set.args("CONFIG", "SET", "local-reads", []string{"no", "yes"}[reader%2]))
			requireShown(t, get, "read", []string{"quorum", "lease"}[reader%2])
		}
	})
}

func TestConfigGetWaitsForAnElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding)
		leader := g.leader()
		follower := (leader + 1) % 3
		g.stop(follower)
		g.dial(leader).await("OK", "CONFIG SET lfu-log-factor 7")
		g.stop(leader)
		g.Run(follower)
		requireShown(t, g.dial(follower), "lfu-log-factor", "7")
	})
}

func TestConfigGetShowsASettingOfTheClusterThatItsGroupHasMissed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.groups[1].stop(0)
		require.Equal(t, "OK", c.groups[0].dial(0).do("CONFIG SET command-time-limit 5000"))
		c.groups[1].start(0)
		requireShown(t, c.groups[1].dial(0), "command-time-limit", "5000")
	})
}

func TestTheSettingReadFollowsLocalReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		for local, read := range map[string]string{"yes": "lease", "no": "quorum"} {
			require.Equal(t, "OK", c.do("CONFIG SET local-reads "+local))
			requireShown(t, c, "read", read)
		}
	})
}

func TestAShardmasterShowsItsSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1).masters.dial(0)
		require.Contains(t, c.do("CONFIG GET *"), "maxclients")
		requireShown(t, c, "read", "quorum")
	})
}

func TestConfigGetAtAFollowerThatCannotCatchUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var lagging atomic.Int64
		repaired := make(chan struct{})
		g := slowLogs(t, &lagging, func() { <-repaired })
		repair := sync.OnceFunc(func() { close(repaired) })
		defer repair()
		leader, follower := g.leader(), g.follower()
		get, set := g.dial(follower), g.dial(leader)
		require.Equal(t, "OK", set.do("SET k v"))
		g.AwaitEven()
		lagging.Store(int64(follower))
		require.Equal(t, "OK", set.do("CONFIG SET hash-max-listpack-entries 7 timeout 900"))
		requireShown(t, get, "HASH-max-ziplist-entries", "7")
		require.Equal(t, `["timeout" "0"]`, get.do("CONFIG GET timeout"), "that is a setting of the member")

		repair()
		g.AwaitEven()
		g.stop((follower + 1) % 3)
		g.stop((follower + 2) % 3)
		require.Equal(t, `["hash-max-listpack-entries" "7"]`, get.do("CONFIG GET hash-max-listpack-entries"), "it needs no leader")
	})
}

func TestConfigGetAtALaggingFollowerOfAFullLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var lagging atomic.Int64
		repaired := make(chan struct{})
		g := slowLogs(t, &lagging, func() { <-repaired })
		repair := sync.OnceFunc(func() { close(repaired) })
		defer repair()
		leader, follower := g.leader(), g.follower()
		get, set := g.dial(follower), g.dial(leader)
		require.Equal(t, "OK", set.do("SET k v"))
		g.AwaitEven()
		require.Equal(t, "OK", set.do("CONFIG SET maxclients 1"))
		lagging.Store(int64(follower))
		require.Equal(t, "OK", set.do("CONFIG SET hash-max-listpack-entries 7"))
		require.Contains(t, get.do("CONFIG GET hash-max-listpack-entries"), "-ERR this member lags, and its leader refuses")
		require.Equal(t, `["timeout" "0"]`, get.do("CONFIG GET timeout"), "that is a setting of the member")

		repair()
		requireShown(t, get, "hash-max-listpack-entries", "7")
	})
}
