package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMissingSegmentFailsTheTools(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := inproc.Start(t, 1, func(o *server.Options) { o.Archive = location })
		repeatable(t, g.Addrs[0], "SET a 1")
		made := parse[backedUp](t, at(t, g.Addrs...)("backup", "--json", "--timeout=1m", "--to", location))
		repeatable(t, g.Addrs[0], "SET b 1")
		require.Eventually(t, func() bool {
			s, err := g.Nodes[0].Status()
			return err == nil && s.Archive.Slot == s.Applied
		}, patience, 10*time.Millisecond)
		g.Stop(0)
		require.NoError(t, os.RemoveAll(filepath.Join(made.Location, "log")))

		for _, failed := range []outcome{ctl(t, "backup", "verify", location), restoreInto(t, g, 0, location)} {
			require.NotZero(t, failed.status)
			require.Contains(t, failed.stderr, fmt.Sprint("give --at ", made.Slot))
		}
		require.Contains(t, parse[restored](t, restoreInto(t, g, 0, location, fmt.Sprint("--at=", made.Slot))).Holds, "1 key")
		g.Run(0)
		g.AwaitReady()
		s, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.Equal(t, release.Current, s.Levels.Group)
	})
}
