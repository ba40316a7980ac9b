package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// firstSettings returns the names that CONFIG GET * showed in release 0.1, for a kind of member.
func firstSettings(t *testing.T, kind string) (names []string) {
	t.Helper()
	content, err := os.ReadFile("../tests/releases/testdata/0.1/sites/cluster/names.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(content)) {
		if name, ok := strings.CutPrefix(line, kind+" setting "); ok {
			names = append(names, strings.TrimSpace(name))
		}
	}
	require.Greater(t, len(names), 80)
	return names
}

func TestSettingsOfTheFirstReleaseWorkAtItsLevel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := inproc.Supporting(release.First)
		g := startGroup(t, 1, first, func(o *server.Options) { o.MaxValueBytes, o.ShutdownTimeout = 32<<10, 3*time.Second })
		require.Equal(t, "OK", g.dial(0).do("SET k v"))
		g.Upgrade(release.Current)
		store, master := g.dial(0), dial(t, inproc.StartShardmasters(t, 1, first).Addrs[0])
		for kind, c := range map[string]*conn{"store": store, "shardmaster": master} {
			require.Equal(t, `["repl-backlog-size" "1048576"]`, c.do("CONFIG GET repl-backlog-size"), kind)
			for _, name := range firstSettings(t, kind) {
				shown, err := c.Do("CONFIG", "GET", name)
				require.NoError(t, err)
				require.Len(t, shown.Elems, 2, "%s: %s", kind, name)
				want := "OK"
				if c == master && (name == "acl-pubsub-default" || name == "requirepass") { // release 0.1 refused them too
					want = "-ERR a shardmaster has only the default user, with the password of its cluster: send the command to a member of any group"
				}
				require.Equal(t, want, c.args("CONFIG", "SET", name, string(shown.Elems[1].Str)), "%s: %s", kind, name)
			}
			for name, value := range map[string]string{
				"list-max-ziplist-size": "7", "repl-backlog-size": "0", "save": "900", "key-load-delay": "5000000000", "rdb-key-save-delay": "5000000000",
			} {
				require.Equal(t, []string{"OK", `["` + name + `" "` + value + `"]`}, c.pipeline("CONFIG SET "+name+" "+value, "CONFIG GET "+name), kind)
			}
			require.Equal(t, "OK", c.args("CONFIG", "SET", "masterauth", strings.Repeat("x", 20_000)), kind)
		}
		require.Equal(t, "OK", store.args("CONFIG", "SET", "shutdown-timeout", "3s"))
		require.Equal(t, release.First, g.level(0))

		g.finishUpgrade()
		c := g.dial(0)
		require.Equal(t, `["list-max-listpack-size" "-2"]`, c.do("CONFIG GET list-max-listpack-size"), "it shows what is in force")
		require.Contains(t, c.do("CONFIG SET save 900"), "Invalid save parameters")
	})
}

func TestNewerDirectivesWaitForTheirLevel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, inproc.Supporting(release.First), directives(t, ""))
		require.Equal(t, "OK", g.dial(0).do("SET k v"))
		directives(t, "requirepass p\nlist-max-listpack-size 7\nrepl-backlog-size 2mb\nset-max-listpack-entries 9\nmasterauth x")(&g.Options[0])
		g.Upgrade(release.Current)
		c := g.admitted(0, "AUTH p")
		const query = "CONFIG GET list-max-listpack-size set-max-listpack-entries"
		require.Equal(t, `["list-max-listpack-size" "7" "set-max-listpack-entries" "128"]`, c.do(query))
		g.awaitLog(0, "a directive has no effect yet")

		require.Eventually(t, func() bool {
			c.do("DISKV.UPGRADE FINISH")
			return g.level(0) == release.Current
		}, patience, 20*time.Millisecond)
		g.stop(0)
		g.start(0)
		require.Equal(t, `["list-max-listpack-size" "7" "set-max-listpack-entries" "9"]`, g.admitted(0, "AUTH p").do(query))
	})
}

func TestRewriteAtTheFirstLevelLastsBeyondTheUpgrade(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := startGroup(t, 1, inproc.Supporting(release.First), directives(t, ""), func(o *server.Options) { o.ConfigFile = path })
		require.Equal(t, "OK", g.dial(0).do("SET k v"))
		g.Upgrade(release.Current)
		require.Equal(t, []string{"OK", "OK"}, g.dial(0).pipeline("CONFIG SET list-max-listpack-size 7 repl-backlog-size 0 save 900", "CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)

		g.finishUpgrade()
		g.stop(0)
		directives(t, string(content))(&g.Options[0])
		g.start(0)
		require.Equal(t, `["list-max-listpack-size" "7"]`, g.admitted(0, "SELECT 0").do("CONFIG GET list-max-listpack-size"))
	})
}
