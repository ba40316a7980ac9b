//go:build e2e

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/inproc"
)

// The tunnels are links to the files of unix sockets.
func TestTunnelToAFollowerReachesNoOtherLeader(t *testing.T) {
	other := inproc.Start(t, 1)
	ours := inproc.StartSteady(t, 3)
	// The members keep their connections, while new ones to their addresses reach the other store.
	var tunnels []string
	for _, addr := range ours.Addrs {
		path := strings.TrimPrefix(addr, "unix:")
		require.NoError(t, os.Rename(path, path+"t"))
		require.NoError(t, os.Symlink(strings.TrimPrefix(other.Addrs[0], "unix:"), path))
		tunnels = append(tunnels, addr+"t")
	}
	do, to := at(t, tunnels[(ours.Leader()+1)%3]), filepath.Join(t.TempDir(), "backup")
	got := retried(t, "state unknown from this machine", do, "status")
	require.Contains(t, got.stdout, "is connected to its group, but not reachable from here")
	require.Contains(t, got.stdout, "leads to another store: a single node")
	retried(t, "--addr must lead to member", do, "upgrade", "finish")
	got = retried(t, "--addr must lead to member", do, "backup", "--to", to, "--timeout", "200ms")
	require.Equal(t, cli.ExitFailure, got.status)

	retried(t, "verified", at(t, tunnels[ours.Leader()]), "backup", "--to", to)
	retried(t, "can lose 1 more", at(t, tunnels...), "status")
}
