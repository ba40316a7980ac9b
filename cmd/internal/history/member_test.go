//go:build !e2e

package history

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestASnapshotDuringAReplayIsNoGap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.Replica.IdleTime = time.Hour })
		c, err := client.Options{DialTimeout: time.Minute, StallTimeout: time.Minute}.Open(t.Context(), g.Addrs[0])
		require.NoError(t, err)
		defer c.Close()
		g.Do(0, "SET", "k", "v")
		source, err := Open(t.Context(), MemberScheme+g.Addrs[0], Access{Ask: c.Ask})
		require.NoError(t, err)
		for range 3 {
			g.Do(0, "SET", "k", strings.Repeat("v", 1<<20))
			g.Save(0)
		}
		group, visit := source.Groups[0], func(*Write) error { return nil }
		const advice = "a snapshot has replaced the log"
		require.ErrorContains(t, group.Replay(t.Context(), new(Selection), visit), advice)
		require.ErrorContains(t, group.ReplayBackward(t.Context(), new(Selection), visit, func() bool { return false }), advice)
	})
}
