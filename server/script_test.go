package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// One script comes back from the snapshot, and one from the log.
func TestScriptsSurviveARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		count := c.text("SCRIPT LOAD return(redis.call('incr',KEYS[1]))")
		require.Equal(t, "OK", c.do("SAVE"))
		warn := c.text("SCRIPT LOAD redis.log(redis.LOG_WARNING,ARGV[1])")
		require.Equal(t, "1", c.do("EVALSHA "+count+" 1 n"))
		g.stop(0)
		g.start(0)
		g.awaitReady()

		c = g.dial(0)
		require.Equal(t, "2", c.do("EVALSHA "+count+" 1 n"))
		require.EqualValues(t, 2, number(t, c.text("INFO memory"), "number_of_cached_scripts"))
		require.Equal(t, "nil", c.do("EVALSHA "+warn+" 0 beware"))
		require.Eventually(t, func() bool { return strings.Contains(g.logs[0].String(), "beware") }, patience, time.Millisecond)
	})
}
