//go:build !e2e

package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// A member that has just joined knows no --max-memory of the voters yet.
func TestAnUnknownDataLimitIsNoShortage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, inproc.Joinable)
		require.Equal(t, "OK", g.dial(0).do("CONFIG SET maxmemory 1gb"))
		for joiner := 1; joiner <= 4; joiner++ {
			time.Sleep(1300 * time.Millisecond)
			g.Join()
			time.Sleep(3 * time.Second)
			require.NotContains(t, g.Logs[joiner].String(), "too little memory")
		}
	})
}
