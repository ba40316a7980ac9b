//go:build !e2e

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/sizing"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestASmallMemberAdmitsTheConnectionsThatFitBesideItsData(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = sizing.LeastHeld })
		c := g.dial(0)
		require.Greater(t, number(t, c.text("INFO clients"), "maxclients_by_memory"), int64(5000))
		for i := range 60 {
			require.Equal(t, "OK", c.args("SET", fmt.Sprint(i), strings.Repeat("v", 1<<20)))
		}
		time.Sleep(time.Second)
		most := number(t, c.text("INFO clients"), "maxclients_by_memory")
		require.Less(t, most, int64(4000))
		for range most - 1 {
			require.Equal(t, "PONG", g.dial(0).do("PING"))
		}
		require.Equal(t, "-ERR max number of clients reached", g.dial(0).do("PING"))
		g.awaitLog(0, "no more fit beside the data")
	})
}
