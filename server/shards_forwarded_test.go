//go:build !e2e

package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/bubble"
)

func TestAForwardedPipelineWaitsOnceForAStalledMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(o *server.Options) { o.Forward = true })
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 3")
		c.settle()
		time.Sleep(time.Minute) // group 3 forgets who held the shards in those moves
		moving, own := tagIn(100, 199), tagIn(9000, 9999)
		c.groups[0].stop(0)
		c.change("MOVE 100-199 2")
		c.groups[1].awaitInfo(0, "shards_awaited:100")
		c.groups[2].awaitInfo(0, fmt.Sprint("config:", number(t, c.groups[1].dial(0).text("INFO diskv"), "config")))

		for _, commands := range [][]string{
			{"INCR " + moving, "INCR " + own, "INCR " + moving, "INCR " + own},
			{"INCR " + moving, "INCR " + moving, "INCR " + own},
		} {
			began, client := time.Now(), c.groups[2].dial(0)
			for _, reply := range client.pipeline(commands...) {
				require.Contains(t, reply, "-TRYAGAIN")
			}
			require.InDelta(t, 7.5, time.Since(began).Seconds(), 1)
			require.Equal(t, "0", client.do("EXISTS "+own))
		}
	})
}
