package server

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/replica"
)

// After a caller of do has seen the member lead, clients must be served, and not
// redirected.
func TestViewIsCurrentAfterDo(t *testing.T) {
	t.Parallel()
	for range 30 {
		n, err := Open(Options{
			Dir: filepath.Join(t.TempDir(), "d"), Listen: "127.0.0.1:0", Group: 1, MinFreeBytes: 1,
			Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		})
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- Run(ctx, n) }()
		for leading := false; !leading; {
			require.NoError(t, n.node.Do(func(r *replica.Replica) { _, _, leading = r.Leader() }))
		}
		require.True(t, n.router.View().Leading)
		stop()
		require.NoError(t, <-ended)
	}
}
