package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// After the confirmation, the other groups serve the shards of the lost one.
func TestForfeitLostGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		for id, g := range []*inproc.Group{one, two} {
			got := do(append([]string{"shard", "join", strconv.Itoa(id + 1)}, g.Addrs...)...)
			require.Equal(t, cli.ExitOK, got.status, got.stderr)
		}
		const keys = 20
		for i := range keys {
			require.Equal(t, cli.ExitOK, do("set", "key-"+strconv.Itoa(i), "v").status)
		}
		refused := func(want, stdin string, args ...string) {
			t.Helper()
			got := ctlWith(t, noEnv, stdin, append([]string{"--addr", masters.Addrs[0], "shard", "forfeit"}, args...)...)
			require.Equal(t, cli.ExitFailure, got.status)
			require.Contains(t, got.stderr, want)
		}
		refused("group 7 is not known to the shardmasters", "", "7")
		refused("of group 2 still responds: use diskvctl shard leave 2", "2\n", "2")
		two.Stop(0)
		require.Regexp(t, `group 2 +group 1 +8192 .*\ndry run: would discard all data held only by group 2`, do("shard", "forfeit", "2", "--dry-run").stdout)
		refused("not confirmed: nothing was changed", "yes\n", "2")

		got := ctlWith(t, noEnv, "2\n", "--addr", masters.Addrs[0], "shard", "forfeit", "2")
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Contains(t, got.stderr, "Group 2 owns 8192 shards. All data held only by this group will be lost permanently.")
		require.Equal(t, "group 2 forfeited in config 3\n", got.stdout)
		left := len(strings.Fields(do("scan").stdout))
		require.Positive(t, left)
		require.Less(t, left, keys)
		for i := range keys {
			require.Equal(t, cli.ExitOK, do("set", "key-"+strconv.Itoa(i), "v").status)
		}
		require.Len(t, strings.Fields(do("scan").stdout), keys)
		healthy(t, do)
	})
}
