package server_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	topology "diskv/server/internal/cluster"
	"diskv/tests/support/bubble"
)

func TestNewLeaderClosesOnlyThoseWhoTakeItForAReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding, withSentinel)
		next, other := (g.leader()+1)%3, (g.leader()+2)%3
		after := func(member int, lines ...string) *conn {
			c := g.dial(member)
			for _, line := range lines {
				require.NotRegexp(t, "^-", c.do(line), line)
			}
			return c
		}
		closed := []*conn{
			after(next, "INFO replication"),
			after(next, "ROLE"),
			after(next, "HELLO 3"),
			after(next, "INFO", "GET k", "GET k", "GET k", "GET k", "GET k"), // a poller takes it
			after(next, "HELLO 3", "INFO replication", "SUBSCRIBE a"),
		}
		kept := map[string]*conn{
			"never told":       after(next, "INFO server", "GET k"),
			"a writer":         after(next, "SET k v", "ROLE"),
			"a later writer":   after(next, "ROLE", "GET k", "GET k", "GET k", "GET k", "SET k v"),
			"a proxy":          after(next, "DISKV.RELAY token", "HELLO 3", "INFO", "ROLE"),
			"diskvctl":         after(next, "CLIENT SETINFO LIB-NAME diskvctl", "INFO"),
			"the Go client":    after(next, "HELLO 3", "DISKV.ROUTES IDENTITY"),
			"a subscriber":     after(next, "INFO", "SUBSCRIBE a"),
			"a greeted one":    after(next, "HELLO 3", "SUBSCRIBE a"),
			"at other members": after(other, "ROLE"),
		}
		reading, writing := after(next, "ROLE", "MULTI", "GET k"), after(next, "ROLE", "WATCH w")
		blocked, sending := after(next, "ROLE"), after(next, "ROLE")
		require.NoError(t, blocked.SendRaw("XREAD BLOCK 0 STREAMS s 0\r\n", 1))
		require.NoError(t, sending.SendRaw("*2\r\n$4\r\nECHO\r\n", 0))

		host, port := topology.HostPort(g.nodes[next].Addr())
		require.Equal(t, "OK", g.dialLeader().args("FAILOVER", "TO", host, strconv.Itoa(port)))
		for _, c := range closed {
			c.requireClosed()
		}
		require.Equal(t, next, g.leader())
		for name, c := range kept {
			require.Regexp(t, "(?i)pong", c.do("PING"), name)
		}

		require.Equal(t, `["v"]`, reading.do("EXEC"))
		reading.requireClosed()
		require.Equal(t, []string{"OK", "QUEUED", "[OK]"}, writing.pipeline("MULTI", "SET w 1", "EXEC"))
		require.Equal(t, `"1-1"`, writing.do("XADD s 1-1 f v"))
		require.Contains(t, blocked.receive(), "1-1")
		blocked.requireClosed()
		require.NoError(t, sending.SendRaw("$2\r\nhi\r\n", 1))
		require.Equal(t, `"hi"`, sending.receive())
		sending.requireClosed()
	})
}
