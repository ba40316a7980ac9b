package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// Each table that clients can grow ends at its ceiling in a small member.
func TestTablesOfClientsEndAtTheirShare(t *testing.T) {
	t.Parallel()
	const memory = 128 << 20
	long := func(i, bytes int) string { return fmt.Sprint(i, strings.Repeat("x", bytes)) }
	for name, check := range map[string]func(*testing.T, *group){
		"tracked keys": func(t *testing.T, g *group) {
			t.Helper()
			c, target := g.dial(0), g.dial(0)
			require.Equal(t, "OK", c.do("CLIENT TRACKING ON REDIRECT "+target.do("CLIENT ID")))
			for i := range 800 {
				c.args("EXISTS", long(i, 32<<10))
			}
			require.InDelta(t, memory/8/(32<<10), number(t, c.text("INFO stats"), "tracking_total_keys"), 20)
		},
		"subscriptions": func(t *testing.T, g *group) {
			t.Helper()
			c, taken := g.dial(0), 0
			for taken < 200 && !strings.Contains(c.args("SUBSCRIBE", long(taken, 32<<10)), "OOM the subscriptions") {
				taken++
			}
			require.InDelta(t, memory/12/(3*32<<10), taken, 2)
		},
		"watched keys": func(t *testing.T, g *group) {
			t.Helper()
			c, other, taken := g.dial(0), g.dial(0), 0
			for taken < 400 && !strings.Contains(c.args("WATCH", long(taken, 32<<10)), "OOM the watched keys") {
				taken++
			}
			require.InDelta(t, memory/10/(2*32<<10), taken, 2)
			require.Contains(t, other.args("WATCH", long(0, 32<<10)), "OOM the watched keys")
			require.Equal(t, "OK", other.do("WATCH short"))
			c.do("UNWATCH")
			require.Equal(t, "OK", other.args("WATCH", long(0, 32<<10)))
		},
		"one transaction of many commands": func(t *testing.T, g *group) {
			t.Helper()
			c, reply := g.dial(0), "QUEUED"
			require.Equal(t, "OK", c.do("MULTI"))
			for queued := 0; reply == "QUEUED"; queued += 500 {
				require.Less(t, queued, 100_000)
				reply = c.pipeline(slices.Repeat([]string{"SET k v"}, 500)...)[499]
			}
			require.Contains(t, reply, "a transaction can have 8912896 bytes at most")
		},
		"the backlog of replicas": func(t *testing.T, g *group) {
			t.Helper()
			g.dialFeed(t, 0).fullCopy()
			c := g.dial(0)
			for range 20 {
				require.Equal(t, "OK", c.args("SET", "k", long(0, 1<<20)))
			}
			require.InDelta(t, memory/16, number(t, c.text("INFO replication"), "repl_backlog_histlen"), 1<<20)
		},
		"logs of commands and denials": func(t *testing.T, g *group) {
			t.Helper()
			c := g.dial(0)
			require.Equal(t, "OK", c.do("CONFIG SET slowlog-max-len 100000 slowlog-log-slower-than 0 acllog-max-len 100000"))
			for i := range 1100 {
				c.do(fmt.Sprint("AUTH user", i, " wrong"))
			}
			require.Equal(t, "1024", c.do("SLOWLOG LEN"))
			require.Equal(t, 1024, strings.Count(c.do("ACL LOG 100000"), "entry-id"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				check(t, startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = memory }))
			})
		})
	}
}
