package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/size"
)

func forwarding(o *server.Options) { o.Forward = true }

// lagging makes followers forward in sessions, as those do that cannot apply the log promptly.
func lagging(o *server.Options) { o.Forward, o.Replica.LeaderOnly = true, true }

// bothPaths are the options of followers that serve their clients, and of followers that lag.
var bothPaths = map[string]func(*server.Options){"stream": forwarding, "sessions": lagging}

// A client without support for clusters can use any member.
func TestFollowerForwardsCommands(t *testing.T) {
	bubble.Parallel(t)
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 3, path)
				c := g.dial(g.follower())
				require.Contains(t, c.text("INFO cluster"), "cluster_enabled:0")
				require.Equal(t, "OK", c.do("SET k v"))
				require.Equal(t, `"v"`, c.do("GET k"))
				require.Equal(t, "-ERR value is not an integer or out of range", c.do("INCR k"))
				require.Contains(t, c.do("SET k"), "-ERR wrong number of arguments")

				var lines, want []string
				for i := range size.Pick(1100, 3000) {
					lines = append(lines, fmt.Sprintf("SET n%d %d", i%7, i), fmt.Sprintf("GET n%d", i%7))
					want = append(want, "OK", fmt.Sprintf("%q", fmt.Sprint(i)))
					if i%100 == 0 {
						lines, want = append(lines, "PING"), append(want, "PONG")
					}
				}
				require.Equal(t, want, c.pipeline(lines...), "in the order of the commands")

				session := strings.Trim(c.do("DISKV.SESSION"), `"`)
				require.Len(t, session, 32)
				once := "DISKV.ONCE log " + session + " 1 APPEND log x"
				require.Equal(t, "1", c.do(once))
				require.Equal(t, "1", c.do(once), "executed once")

				c.do("HELLO 3")
				require.Equal(t, "nil", c.do("GET none"))
				require.Equal(t, `["v" nil]`, c.do("MGET k {k}none"))
				require.Equal(t, `"v"`, c.do("GET k"))
			})
		})
	}
}

// The member refuses a forwarded command when no leader appears in time.
func TestAForwardedCommandWaitsForALeader(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 3, path, func(o *server.Options) { o.Replica.RequestTimeout = 100 * time.Millisecond })
				leader := g.leader()
				last := (leader + 1) % 3
				c := g.dial(last)
				for i := range 3 {
					if i != last {
						g.stop(i)
					}
				}
				require.Contains(t, c.do("GET k"), "-CLUSTERDOWN the command was not executed: ")
				for _, reply := range c.pipeline("SET k v", "INCR n") {
					require.Regexp(t, "^-(CLUSTERDOWN|UNKNOWNRESULT) ", reply)
				}
			})
		})
	}
}

// Members that point at each other must not forward a command in circles.
func TestCommandIsForwardedOnlyOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.do("DISKV.FORWARDED"))
		require.Contains(t, c.do("SET k v"), "-MOVED ")
	})
}

// The forwarding member repeats a refused write if the reply is lost.
func TestNoForwardedWriteOvertakesOneThatALowDiskRefuses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding, func(o *server.Options) {
			o.MinFreeBytes, o.FS = leastFree, freeSpace{vfs.OS, func() (int64, error) { return lowFree(), nil }}
		})
		member := g.dial(g.leader())
		require.Eventually(t, inproc.BackOff(func() bool { return number(t, member.text("INFO"), "disk_low") == 1 }), patience, time.Millisecond)
		codes := func(c *conn, lines ...string) (words []string) {
			for _, reply := range c.pipeline(lines...) {
				words = append(words, strings.Fields(reply)[0])
			}
			return words
		}
		require.Equal(t, []string{"OK", "-MISCONF", "-TRYAGAIN", "OK", "0"},
			codes(member, "DISKV.FORWARDED", "SET k v", "DEL k", "DISKV.FORWARDED", "DEL k"))
		require.Equal(t, []string{"-MISCONF", "0", "-MISCONF", "0"}, codes(g.dial(g.follower()), "SET k v", "DEL k", "SET k v", "DEL k"))
	})
}
