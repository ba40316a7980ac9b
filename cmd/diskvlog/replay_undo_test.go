package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// pipe sends the commands of replay --resp to a node, and returns their error replies.
func pipe(t *testing.T, c *process.Conn, commands string) (refusals []string) {
	t.Helper()
	for r := resp.NewCommandReader(strings.NewReader(commands), resp.Options{}); ; {
		args, err := r.ReadCommand()
		if err != nil {
			return refusals
		}
		require.NoError(t, c.SendRaw(string(resp.AppendCommand(nil, args...)), 1))
		v, err := c.Receive()
		require.NoError(t, err)
		if v.Kind == resp.KindError {
			refusals = append(refusals, string(v.Str))
		}
	}
}

// The recipe "Undoing a mistake" works after later writes, snapshots and restarts, until the
// disk is low.
func TestMassDeletionCanBeUndoneLater(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.MinFreeBytes = 1 })
		dir, c := g.Options[0].Dir, dialed(t, g.Addrs[0])
		require.Equal(t, "OK", do(t, c, "SET early 1"))
		require.Equal(t, "OK", do(t, c, "SAVE"))
		require.Equal(t, "OK", do(t, c, "SET late 2"))
		st, err := g.Nodes[0].Status()
		require.NoError(t, err)
		undo := []string{"replay", dir, "--until", fmt.Sprint(st.Applied), "--resp", "--out", "-"}
		require.Equal(t, "OK", do(t, c, "FLUSHALL"))
		restart := func() {
			g.Stop(0)
			g.Run(0)
			g.AwaitReady()
			c = dialed(t, g.Addrs[0])
		}
		for i := range 6 {
			require.Equal(t, fmt.Sprint(i+1), do(t, c, "INCR n"))
			require.Equal(t, "OK", do(t, c, "SAVE"))
			if i%3 == 0 {
				restart()
			}
		}
		files := func(pattern string) int {
			names, _ := filepath.Glob(filepath.Join(dir, "snapshot", pattern))
			return len(names)
		}
		require.Eventually(t, func() bool { return files("*.snap") == 2 }, patience, tick, "the held snapshot and the newest")
		require.Equal(t, cli.ExitOK, call("", "verify", dir).status)
		require.Contains(t, call("", "dump", dir, "--key", "late").stdout, "SET late 2")
		r := call("", undo...)
		require.Equal(t, cli.ExitOK, r.status, r.stderr)
		require.Empty(t, pipe(t, c, r.stdout))
		require.Equal(t, "126", do(t, c, "GET early")+do(t, c, "GET late")+do(t, c, "GET n"))

		g.Options[0].MinFreeBytes = 1 << 60
		restart()
		require.Eventually(t, func() bool {
			entries, _ := os.ReadDir(filepath.Join(dir, "snapshot"))
			return len(entries) == 1 && !strings.Contains(call("", "dump", dir).stdout, "FLUSHALL")
		}, patience, tick, "a low disk gets the space back")
	})
}

func TestReplayExportsFunctions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := dialed(t, g.Addrs[0])
		load := func(result string) {
			v, err := c.Do("FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nredis.register_function('f', function() return '"+result+"' end)")
			require.NoError(t, err)
			require.NoError(t, v.Err())
		}
		load("old")
		for _, line := range []string{"SET k v", "SCRIPT LOAD return", "ACL SETUSER u", "CONFIG SET maxmemory-policy allkeys-lru"} {
			require.NotContains(t, do(t, c, line), "ERR")
		}
		export := func(flags ...string) result {
			r := call("", append([]string{"replay", g.Options[0].Dir, "--until", "end", "--resp", "--out", "-"}, flags...)...)
			require.Equal(t, cli.ExitOK, r.status, r.stderr)
			return r
		}
		all, missing, one := export(), export("--nx"), export("--key", "k")
		require.Contains(t, all.stderr, "1 key and 1 function library; sessions, cached scripts, users, settings (maxmemory-policy) are not included")
		require.Contains(t, one.stderr, "1 key; sessions, function libraries (only without --key and --prefix), ")
		require.NotContains(t, one.stdout, "FUNCTION")

		load("new")
		require.Equal(t, []string{"ERR Library 'lib' already exists"}, pipe(t, c, missing.stdout))
		require.Equal(t, "new", do(t, c, "FCALL f 0"))
		require.Empty(t, pipe(t, c, all.stdout))
		require.Equal(t, "old", do(t, c, "FCALL f 0"))
	})
}
