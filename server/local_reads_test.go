package server_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// readsOn returns the number of a member's reads on a path.
func (g *group) readsOn(i int, path string) int {
	g.t.Helper()
	_, metrics := g.get(i, "/metrics")
	found := regexp.MustCompile(`diskv_reads_total\{.*path="` + path + `".*\} (\d+)`).FindStringSubmatch(metrics)
	require.NotNil(g.t, found, metrics)
	n, _ := strconv.Atoi(found[1])
	return n
}

// awaitLease reads at a member until one read is local.
func (g *group) awaitLease(i int, c *conn) {
	g.t.Helper()
	before := g.readsOn(i, "local")
	require.Eventually(g.t, func() bool {
		for range 20 { // a lease ends a second after the last read, and on a busy machine the metrics may take longer
			c.do("GET other")
		}
		return g.readsOn(i, "local") > before
	}, patience, time.Millisecond)
}

// It runs alone, because beside other tests a round trip may outlast a lease.
func TestLocalReadsSeeEveryWrite(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		var returned atomic.Uint32
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) {
			o.OnSend = func(e paxos.Envelope) {
				if m, ok := e.Message.(paxos.Lease); ok && m.Step == paxos.LeaseReturn {
					returned.Or(1 << e.From)
				}
			}
		})
		clients := []*conn{g.served(0), g.served(1), g.served(2)}
		require.Contains(t, clients[0].do("CONFIG GET local-reads"), "yes")
		for n := 1; n <= 6; n++ {
			for i, c := range clients {
				g.awaitLease(i, c)
			}
			require.Equal(t, fmt.Sprint(n), clients[n%3].do("INCR n"))
			for _, c := range clients {
				require.Equal(t, fmt.Sprintf(`"%d"`, n), c.do("GET n"))
			}
		}

		require.Eventually(t, func() bool {
			clients[0].do("GET n")
			return strings.Contains(clients[0].text("INFO diskv"), "read_mode:lease")
		}, patience, time.Millisecond)

		leader, stopped := g.leader(), g.follower()
		returned.Store(0)
		g.awaitLease(stopped, clients[stopped])
		g.stop(stopped)
		require.NotZero(t, returned.Load()&(1<<stopped), "no write waits for a member that has stopped")

		require.Equal(t, "OK", clients[leader].do("CONFIG SET local-reads no"))
		before := g.readsOn(leader, "off")
		require.Equal(t, `"6"`, clients[leader].do("GET n"))
		require.Equal(t, before+1, g.readsOn(leader, "off"))
	})
}
