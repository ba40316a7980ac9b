//go:build !e2e

package main

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestABackupWaitsForAMemberThatIsSlowToEncodeIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var slowUntil atomic.Int64
		g := inproc.Start(t, 1, inproc.Spilling, func(o *server.Options) {
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasSuffix(op.Path, ".values") {
					time.Sleep(time.Until(time.Unix(slowUntil.Load(), 0)))
				}
				return nil
			}).FS(vfs.OS)
		})
		g.FillCold()
		backUp := func(flags ...string) outcome {
			slowUntil.Store(time.Now().Add(30 * time.Second).Unix())
			return ctl(t, append([]string{"--addr", g.Addrs[0], "backup", "--to", t.TempDir()}, flags...)...)
		}
		succeeds(t, backUp())
		require.Contains(t, backUp("--timeout", "10s").stderr, "the backup was interrupted")
		time.Sleep(time.Minute) // the slow read must end before the member stops
	})
}
