package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/cli"
	"diskv/server"
	"diskv/tests/inproc"
)

func TestAdvertisedAddressOfAnotherStoreIsNotUsed(t *testing.T) {
	other := inproc.Start(t, 1)
	ours := inproc.Start(t, 1, func(o *server.Options) { o.Advertise = other.Addrs[0] })
	groups, err := openClient(t, ours).Groups(t.Context())
	require.NoError(t, err)
	require.Equal(t, other.Addrs[0], groups[0].Leader, "a single node honours --advertise")
	do := at(t, ours.Addrs...)
	require.Equal(t, "OK\n", do("set", "k", "v").stdout)
	require.Equal(t, "k\n", do("scan").stdout)
	require.Equal(t, exitNotFound, at(t, other.Addrs...)("get", "k").status)
}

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
