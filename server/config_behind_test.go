//go:build !e2e

// These tests wait for many seconds of virtual time.

package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

func TestRewriteWithoutALeaderWritesOnlyTheMembersSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := startGroup(t, 3, func(o *server.Options) { o.ConfigFile = path })
		c := g.dial(0)
		c.await("OK", "CONFIG SET lfu-log-factor 7 timeout 900")
		g.stop(1)
		g.stop(2)
		time.Sleep(10 * time.Second)
		require.Equal(t, "OK", c.do("CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, "timeout 900\n", string(content))
	})
}

func TestRewriteHasTheChangesOfAnotherMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := steadyGroup(t, 3, forwarding, directives(t, ""), func(o *server.Options) { o.ConfigFile = path })
		changes := []string{"acl-pubsub-default allchannels", "local-reads no", "redis-version 7.4.0", "standalone-replies no"}
		require.Equal(t, "OK", g.dial(g.leader()).do("CONFIG SET "+strings.Join(changes, " ")))
		require.Equal(t, "OK", g.dial(g.follower()).do("CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.ElementsMatch(t, changes, strings.Split(strings.TrimSpace(string(content)), "\n"))
	})
}

func TestTheFileOfASlowFounderUndoesNoConfigSet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3, directives(t, "maxmemory-policy allkeys-lru"), func(o *server.Options) {
			slow := o.Index == 2
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if slow && op.Kind == vfs.OpSync && strings.Contains(op.Path, "/wal/") {
					time.Sleep(300 * time.Millisecond)
				}
				return nil
			}).FS(vfs.OS)
		})
		for i := range 3 {
			g.Run(i)
		}
		ask := func(args ...string) string {
			c, err := process.Dial(g.Addrs[0])
			if err != nil {
				return ""
			}
			defer c.Close()
			v, _ := c.Do(args...)
			return show(v)
		}
		require.Eventually(t, func() bool { return ask("CONFIG", "SET", "maxmemory-policy", "noeviction") == "OK" }, patience, time.Millisecond)
		time.Sleep(5 * time.Second)
		require.Contains(t, ask("CONFIG", "GET", "maxmemory-policy"), "noeviction")
	})
}

func TestRewriteRefusesAtAMemberThatIsBehind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := steadyGroup(t, 3, lagging, func(o *server.Options) {
			o.ConfigFile = path
			o.Replica.RequestTimeout = 5 * time.Second
		})
		require.Contains(t, g.dial(g.follower()).do("CONFIG REWRITE"), "this member is behind its group")
		require.Equal(t, "OK", g.dial(g.leader()).do("CONFIG REWRITE"))
	})
}

func TestRewriteOverwritesEditedLinesOfTheGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const started = "lfu-log-factor 7\nmaxmemory-policy allkeys-lru\nlfu-decay-time 1m\n"
		path := filepath.Join(t.TempDir(), "conf")
		c := startGroup(t, 1, directives(t, started), func(o *server.Options) { o.ConfigFile = path }).dial(0)
		c.await("OK", "SET k v")
		require.NoError(t, os.WriteFile(path, []byte("lfu-log-factor 9\nlfu-decay-time 1\nhash-max-ziplist-entries 3\n"), 0o600))
		require.Equal(t, "OK", c.do("CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, "lfu-log-factor 7\nlfu-decay-time 1\nhash-max-listpack-entries 512\nmaxmemory-policy allkeys-lru\n", string(content))
	})
}
