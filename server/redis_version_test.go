package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestEveryReplyHasTheVersionOfTheGroup(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.served(g.follower())
		reports := func(version string) {
			time.Sleep(time.Second)
			for _, line := range []string{"INFO server", "HELLO 2", "LOLWUT", "CONFIG GET redis-version"} {
				require.Contains(t, c.do(line), version, line)
			}
			v, err := c.Do("EVAL", "return redis.REDIS_VERSION .. redis.call('INFO', 'server')", "0")
			require.NoError(t, err)
			require.Equal(t, 2, strings.Count(string(v.Str), version))
		}
		reports("8.0.0")
		require.Equal(t, "OK", g.dial(g.leader()).do("CONFIG SET redis-version 7.4"))
		for _, wrong := range []string{"8", "8.x", "0.1", "8.256", "8.0.0.0", "-8.0"} {
			require.Contains(t, c.do("CONFIG SET redis-version "+wrong), "must be a version")
		}
		reports("7.4.0")
	})
}
