package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestReplayRestoresDroppedIndexes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := dialed(t, g.Addrs[0])
		for _, line := range []string{"SELECT 2", "FT.CREATE i SCHEMA t TAG", "FT.ALIASADD a i", "SELECT 0"} {
			require.Equal(t, "OK", do(t, c, line))
		}
		st, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.Equal(t, "OK", do(t, c, "FLUSHALL"))
		replay := func(args ...string) result {
			r := call("", append([]string{"replay", g.Options[0].Dir, "--until", fmt.Sprint(st.Applied)}, args...)...)
			require.Equal(t, cli.ExitOK, r.status, r.stderr)
			return r
		}
		snapshot := filepath.Join(t.TempDir(), "snapshot")
		replay("--out", snapshot)
		require.Contains(t, call("", "dump", snapshot).stdout, "index i in database 2: [SCHEMA t TAG], aliases [a]")
		require.Contains(t, replay("--rdb", "--out", "-").stderr, "1 index definition that only diskv reads")

		for _, line := range []string{"SELECT 2", "FT.CREATE newer SCHEMA t TAG", "FT.ALIASADD i newer", "SELECT 0"} {
			require.Equal(t, "OK", do(t, c, line))
		}
		stream := replay("--resp", "--out", "-").stdout
		commands := strings.Count(stream, "*")
		require.NoError(t, c.SendRaw(stream, commands))
		for range commands {
			v, err := c.Receive()
			require.NoError(t, err)
			require.Equal(t, "OK", string(v.Str))
		}
		require.Equal(t, "OK", do(t, c, "SELECT 2"))
		require.Equal(t, "OK", do(t, c, "FT.DROPINDEX a"))
		require.Equal(t, "OK", do(t, c, "FT.DROPINDEX newer"))
	})
}

func TestSnapshotOfAMemberHasPostings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := dialed(t, g.Addrs[0])
		for _, line := range []string{"FT.CREATE i ON JSON SCHEMA $ AS n NUMERIC", "JSON.SET k $ 1", "SAVE"} {
			require.Equal(t, "OK", do(t, c, line))
		}
		files, err := filepath.Glob(filepath.Join(g.Options[0].Dir, "snapshot", "*.snap"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		require.Contains(t, call("", "dump", files[len(files)-1]).stdout, " postings")
	})
}
