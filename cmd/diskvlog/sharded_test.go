package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestToolsReadAGroupThatBecameSharded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		secured := func(o *server.Options) { o.ClusterSecret, o.Password = "the-secret-of-a-test", "a-password" }
		g, masters := inproc.Start(t, 1, secured), inproc.StartShardmasters(t, 1, secured)
		dir, genesis := g.Options[0].Dir, filepath.Join(t.TempDir(), "genesis")
		await := func(want, command string) {
			t.Helper()
			c := dialed(t, g.Addrs[0])
			require.Equal(t, "OK", do(t, c, "AUTH a-password"))
			require.Eventually(t, func() bool {
				v, _ := c.Do(strings.Fields(command)...)
				return string(v.Str) == want
			}, patience, tick, command)
		}
		await("OK", "SET k before")
		before, err := g.Nodes[0].Status()
		require.NoError(t, err)
		await("OK", "DISKV.CLUSTER CREATE "+masters.Addrs[0])
		await("OK", "SET k after")

		require.Contains(t, call("", "dump", dir).stdout, "MIGRATION convert to config 1 group=1:16384 shardmasters "+masters.Addrs[0])
		require.Contains(t, call("", "info", dir).stdout, "converted from a plain one")
		require.Contains(t, call("", "replay", dir, "--until", "end", "--new-group", "--out", genesis).stderr, "cannot go back")
		got := call("", "replay", dir, "--until", fmt.Sprint(before.Applied), "--new-group", "--out", genesis+"-plain")
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		await("OK", "SAVE")
		g.Stop(0)
		require.Equal(t, cli.ExitOK, call("", "verify", dir).status)

		// Other groups may rely on the end of its log.
		spoil(t, dir, strings.Repeat(garbage, 30))
		require.ErrorContains(t, g.TryRun(0), "--force-new-group")
		require.Equal(t, exitSuspect, call("", "repair", "--accept-torn-tail", dir).status)
		got = call(before.Identity.Cluster.String()+"\n", "recover", "--force-new-group", "--dir", dir, "--out", genesis)
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Equal(t, cli.ExitOK, call("", "recover", "--install", genesis, "--dir", dir, "--index", "0").status)
		g.Run(0) // with the options of a plain node
		await("after", "GET k")
	})
}
