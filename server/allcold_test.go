//go:build allcold

package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// The tag allcold is worth nothing unless it reaches the members of this package's tests.
func TestEveryValueIsCold(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.Forward = true })
		require.Equal(t, "1", g.dialLeader().do("RPUSH queue job"))
		requireColdReads := func() {
			t.Helper()
			g.AwaitEven()
			for i := range g.nodes {
				c := g.dial(i)
				for range 3 {
					before := g.awaitedReads(i)
					require.Equal(t, `["job"]`, c.do("LRANGE queue 0 -1"))
					require.NotEqual(t, before, g.awaitedReads(i), "member %d has waited for the value", i)
				}
			}
		}
		requireColdReads()

		for i := range g.nodes {
			require.Equal(t, "OK", g.dial(i).do("SAVE"))
			g.stop(i)
			g.start(i)
			g.awaitReady()
		}
		requireColdReads()
	})
}

// awaitedReads returns the line of the metrics that counts the values which a member's workers have read.
func (g *group) awaitedReads(i int) string {
	g.t.Helper()
	_, metrics := g.get(i, "/metrics")
	_, rest, found := strings.Cut(metrics, "\ndiskv_value_cold_read_seconds_count")
	require.True(g.t, found)
	line, _, _ := strings.Cut(rest, "\n")
	return line
}
