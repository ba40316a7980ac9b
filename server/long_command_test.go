package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestPipelineOfEndlessScriptsEndsSoon(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		for _, size := range []int{1, 3} {
			g := steadyGroup(t, size, forwarding)
			c, other := g.dial(g.follower()), g.dial(g.leader())
			require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 10"))
			require.NoError(t, other.Send("BLPOP", "jobs", "0"))
			const scripts = 12
			for i := range scripts {
				require.NoError(t, c.Send("EVAL", "redis.call('set','half',1) while true do end", "0", fmt.Sprint(i)))
				require.NoError(t, c.Send("RPUSH", "order", fmt.Sprint(i)))
			}
			require.NoError(t, c.Send("RPUSH", "jobs", "last"))
			var refusals []string
			for i := range scripts {
				refusals = append(refusals, c.receive())
				require.Equal(t, fmt.Sprint(i+1), c.receive(), "skipped commands run once and in order")
			}
			require.Equal(t, "1", c.receive())
			require.Contains(t, other.receive(), "last")
			require.Len(t, slices.DeleteFunc(refusals, func(r string) bool { return strings.Contains(r, "only 2 ms") }), 3)
			require.Contains(t, refusals[0], "exceeds command-time-limit")
			require.Equal(t, "nil", c.do("GET half"))

			g.awaitLog(g.leader(), "script=")
			require.Eventually(t, func() bool {
				_, metrics := g.get(g.leader(), "/metrics")
				return strings.Contains(metrics, fmt.Sprint("diskv_commands_over_limit_total ", scripts))
			}, patience, time.Millisecond)
			_, report := g.get(g.leader(), "/status.json")
			require.Contains(t, report, "has refused a command for its time or memory")
		}
	})
}
