package server

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// A node that loses its disk ends. Run opens its directory again, as one of a member that
// must recover.
func TestRunReopensALostDisk(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n, err := Open(Options{
			Dir: dir, Listen: "127.0.0.1:0", Group: 1, MinFreeBytes: 1, Logger: slog.New(slog.DiscardHandler),
			Peers: []string{"unix:" + filepath.Join(dir, "a"), "unix:" + filepath.Join(dir, "b")}, // without listeners
		})
		require.NoError(t, err)
		n.node.Fail(&node.LostDiskError{Reason: "a test has taken it"})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- Run(ctx, n) }()
		require.Eventually(t, func() bool {
			b, err := os.ReadFile(filepath.Join(dir, "IDENTITY"))
			require.NoError(t, err)
			id, err := replica.DecodeIdentity(b)
			require.NoError(t, err)
			return id.Phase == replica.PhaseRecovering && id.Boot == 2
		}, time.Minute, time.Millisecond)
		stop()
		require.NoError(t, <-ended)
	})
}
