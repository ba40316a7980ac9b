//go:build !e2e

// This test waits for many seconds of virtual time.

package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/bubble"
)

func TestRewriteRefusesAtAMemberThatIsBehind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := steadyGroup(t, 3, lagging, func(o *server.Options) {
			o.ConfigFile = path
			o.Replica.RequestTimeout = 5 * time.Second
		})
		require.Contains(t, g.dial(g.follower()).do("CONFIG REWRITE"), "this member is behind its group")
		require.Equal(t, "OK", g.dial(g.leader()).do("CONFIG REWRITE"))
	})
}
