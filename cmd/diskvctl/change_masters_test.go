//go:build !e2e

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestShardmastersThatHaveLostAConfigChangeNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		do := func(args ...string) outcome { return ctl(t, append(args, "--addr", masters.Addrs[0])...) }
		one, two, three := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1), inproc.StartSharded(t, masters, 3, 1)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		dir, older := masters.Options[0].Dir, filepath.Join(t.TempDir(), "older")
		masters.Stop(0)
		require.NoError(t, os.CopyFS(older, os.DirFS(dir)))
		masters.Run(0)
		masters.AwaitReady()
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))

		masters.Stop(0)
		require.NoError(t, os.RemoveAll(dir))
		require.NoError(t, os.CopyFS(dir, os.DirFS(older)))
		masters.Run(0)
		masters.AwaitReady()
		fails(t, cli.ExitFailure, "the shardmasters have lost all after config 1", do("shard", "join", "3", three.Addrs[0]))
		require.Contains(t, do("status").stdout, "group 1 has a later config than the shardmasters")
	})
}
