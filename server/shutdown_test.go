package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestShutdownStopsASingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.script(`
		SHUTDOWN SAVE NOSAVE => -ERR syntax error
		SHUTDOWN SOON => -ERR syntax error
		SHUTDOWN ABORT => -ERR No shutdown in progress.`)
		require.NoError(t, c.SendRaw("INCR n\r\nSHUTDOWN NOSAVE\r\nINCR n\r\n", 1))
		require.Equal(t, "1", c.receive())
		c.requireClosed()
		g.awaitLog(0, "msg=stopped")
		g.stop(0)
		g.start(0)
		g.awaitReady()
		require.Equal(t, `"1"`, g.dial(0).do("GET n"))
	})
}

func TestShutdownOfAMemberNeedsItsSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) { o.ShutdownCommand = []string{"local", "", "no"}[o.Index] })
		for _, member := range []int{1, 2} {
			require.Contains(t, g.dial(member).do("SHUTDOWN"), "enable-shutdown-command is no")
		}
		require.NoError(t, g.dial(0).Send("SHUTDOWN")) // it never leads a steady group
		g.awaitLog(0, "msg=stopped")
		require.Equal(t, "OK", g.dial(1).do("SET k v"))
	})
}
