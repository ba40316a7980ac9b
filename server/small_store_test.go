package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestOnlyAnIdleSingleNodeKeepsASmallLog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members, valueBytes int
		snapshot            bool
	}{
		"a small log":            {1, 3000, false},
		"a log above 1 MiB":      {1, 600_000, true},
		"a small log of a group": {3, 3000, true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			g := steadyGroup(t, c.members, func(o *server.Options) { o.Replica.SnapshotMinBytes = 32 << 20 })
			client := g.dialLeader()
			for _, letter := range []string{"a", "b"} {
				require.Equal(t, "OK", client.args("SET", "k", strings.Repeat(letter, c.valueBytes)))
			}
			taken := func() bool { return number(t, client.text("INFO"), "rdb_saves") > 0 }
			if c.snapshot {
				require.Eventually(t, taken, patience, 100*time.Millisecond)
				return
			}
			time.Sleep(2 * time.Second)
			require.False(t, taken())
		})
	}
}
