package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestRestoreOfOneMemberRecoversLikeALostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, location := inproc.Start(t, 3, withForwarding), t.TempDir()
		repeatable(t, g.Addrs[0], "SET k old")
		succeeds(t, at(t, g.Addrs...)("backup", "--timeout", "1m", "--to", location))
		stopAll(g)
		for i := range g.Nodes {
			succeeds(t, restoreInto(t, g, i, location))
		}
		g.Run(0)
		retried(t, "begins when all members have met", at(t, g.Addrs[0]), "status")
		g.Stop(0)
		runAll(g)

		g.Stop(2)
		repeatable(t, g.Addrs[0], "SET k acknowledged")
		stopAll(g)
		require.NoError(t, os.RemoveAll(g.Options[1].Dir))
		succeeds(t, restoreInto(t, g, 1, location))
		g.Run(1)
		g.Run(2)
		require.Eventually(t, func() bool {
			return strings.Contains(g.Logs[1].String(), "restored after its group had begun")
		}, patience, 10*time.Millisecond)
		g.Run(0)
		healthy(t, at(t, g.Addrs[0]))
		for _, addr := range g.Addrs {
			require.Equal(t, "acknowledged", string(repeatable(t, addr, "GET k").Str))
		}
	})
}
