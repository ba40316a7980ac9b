package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestOnlyAPlainGroupHasFencingTokensFromItsLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		c, conn := first.newShardmasters(), first.dial(0)
		require.Equal(t, "nil", conn.do("DISKV.SLOT lock"))
		require.Contains(t, conn.do("DISKV.CLUSTER CHECK "+c.masters.opts[0].Listen), `"diskv.slot"`)
		c.create()
		require.Contains(t, conn.do("DISKV.SLOT lock"), "not allowed in a sharded cluster")
	})
}

func TestAConnectedProxyPreventsAConversion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		c, conn := first.newShardmasters(), first.dial(0)
		for _, greeting := range [][]string{{"DISKV.RELAY token"}, {"DISKV.ROUTES IDENTITY", "DISKV.ROUTES IDENTITY"}} {
			require.NotContains(t, conn.do("DISKV.CLUSTER CHECK "+c.masters.opts[0].Listen), "proxy")
			proxy := first.dial(0)
			proxy.pipeline(greeting...)
			for _, step := range []string{"CHECK ", "CREATE "} {
				require.Contains(t, conn.do("DISKV.CLUSTER "+step+c.masters.opts[0].Listen), "a proxy at")
			}
			conn.do("CLIENT KILL SKIPME yes")
		}
		c.create()
	})
}
