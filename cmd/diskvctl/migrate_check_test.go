package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMigrateCheckListsAllObstaclesAndChangesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from, to := inproc.Start(t, 1), inproc.Start(t, 1, func(o *server.Options) { o.MaxValueBytes = 1024 })
		source, do, url := openClient(t, from), at(t, to.Addrs...), strings.Replace(from.Addrs[0], "unix:", "unix://", 1)
		update(t, source, "SET small v")
		got := do("migrate", "check", url)
		require.Regexp(t, `ok +data +diskv can hold all keys \(1\)`, got.stdout)
		require.NotContains(t, got.stdout, "STOP")

		update(t, source, "SET large "+strings.Repeat("x", 2000))
		for _, line := range []string{"CONFIG SET maxmemory-policy allkeys-lru", "ACL SETUSER ada on >sesame"} {
			_, err := source.Ask(t.Context(), from.Addrs[0], strings.Fields(line)...)
			require.NoError(t, err)
		}
		got = do("migrate", "check", url)
		require.Equal(t, exitDifferent, got.status, got.stderr)
		require.Regexp(t, `(?s)STOP +data +key "large".*ok +memory.*CONFIG SET maxmemory-policy allkeys-lru\n.*lacks user "ada".*not ready: 1 obstacle`, got.stdout)
		require.Equal(t, exitNotFound, do("get", "small").status)
	})
}
