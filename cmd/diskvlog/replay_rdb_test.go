package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/redis/rdb"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestReplayWritesRDB(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := dialed(t, g.Addrs[0])
		require.Equal(t, "OK", do(t, c, "SET k v PXAT 4000000000000"))
		st, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.Equal(t, "1", do(t, c, "HSETEX h PXAT 4000000000001 FIELDS 1 f v"))
		replay := func(until any, flags ...string) result {
			return call("", append([]string{"replay", g.Options[0].Dir, "--until", fmt.Sprint(until), "--rdb"}, flags...)...)
		}
		content := func(r result) string {
			require.Equal(t, cli.ExitOK, r.status, r.stderr)
			words := []string{r.stdout[:9]}
			require.NoError(t, rdb.ReadFile(bufio.NewReader(strings.NewReader(r.stdout)), func(r *rdb.Record) error {
				if r.Type == rdb.RecordValue {
					words = append(words, fmt.Sprintf("%s %s %d %d", r.Key, r.Value.Strings, r.Expiry, r.Value.Dates))
				}
				return nil
			}))
			return strings.Join(words, "; ")
		}
		const k, h = "; k [v] 4000000000000 []", "; h [f v] 0 [4000000000001]"
		require.Equal(t, "REDIS0009"+k, content(replay(st.Applied, "--out", "-")))
		require.Equal(t, "REDIS0012"+k+h, content(replay("end", "--out", "-")))
		require.Equal(t, "VALKEY080"+k+h, content(replay("end", "--out", "-", "--dialect", "Valkey-9")))

		file := filepath.Join(t.TempDir(), "dump.rdb")
		require.Contains(t, replay("end", "--out", file, "--dialect", "redis-7.2").stderr, `hash "h" in database 0 cannot go to the dialect redis-7.2`)
		require.NoFileExists(t, file)
		require.Contains(t, replay("end", "--out", file).stdout, "an RDB file in the dialect redis-7.4")
		written, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, "REDIS0012"+k+h, content(result{stdout: string(written)}))

		require.Contains(t, replay("end", "--out", "-", "--dialect", "redis-6").stderr, "must be one of auto, redis-7.0")
		require.Contains(t, replay("end", "--out", "-", "--resp").stderr, "mutually exclusive")
	})
}
