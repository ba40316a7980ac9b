package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/bubble"
	"diskv/tests/inproc"
)

func TestChangeNamesAShardThatDoesNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		succeeds(t, do("shard", "move", "3300", "1"))
		one.Do(0, "SETRANGE", "b", "5000000", "x")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb")

		plan := do("shard", "move", "3300", "2", "--dry-run")
		require.Zero(t, plan.status)
		require.Regexp(t, `shard 3300 has 4882 KiB, and group 2 lacks 18\d\d KiB`, plan.stderr)
		require.Contains(t, do("shard", "move", "3300", "2").stderr, "nothing was changed, because shard 3300 does not fit into group 2")
		require.Contains(t, do("shard", "move", "3300", "2", "--force", "--wait", "3s").stderr, "has not finished: shard 3300 cannot move")
		retried(t, `shard 3300 cannot move, because group 2 lacks 1.8 MiB of memory for it; group 1 still serves it`, do, "status")
	})
}

func TestCallOffReturnsAFrozenShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		succeeds(t, do("shard", "move", "3300", "1"))
		require.Contains(t, do("shard", "call-off", "3").stderr, "group 3 is not known")
		succeeds(t, do("shard", "call-off", "2"))

		one.Do(0, "SETRANGE", "b", "5000000", "x")
		one.Do(0, "EXPIRE", "b", "100000")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		config := parse[changeJSON](t, do("shard", "move", "3300", "2", "--force", "--wait", "0", "--json")).Config
		retried(t, `shard 3300 cannot move`, do, "status")
		source := openClient(t, one)
		require.Eventually(t, func() bool { // a question without an offer freezes the shard, like one from before the limit
			_, err := source.Ask(t.Context(), one.Addrs[0], "DISKV.PULL", fmt.Sprint(config), "2", "", "1000", "0", "0", fmt.Sprint(int(release.Current)))
			return err == nil
		}, patience, 7*time.Millisecond)
		retried(t, `shard call-off 2`, do, "status")
		require.Contains(t, do("shard", "call-off", "2").stdout, "called off")
		one.Do(0, "APPEND", "b", "y")
		require.Equal(t, "xy", one.Do(0, "GETRANGE", "b", "5000000", "-1"))
		retried(t, `shard 3300 cannot move`, do, "status")

		two.Do(0, "CONFIG", "SET", "maxmemory", "0")
		succeeds(t, do("shard", "move", "3300", "2"))
		require.Equal(t, "xy", two.Do(0, "GETRANGE", "b", "5000000", "-1"))
		require.Regexp(t, `^\d{5}`, two.Do(0, "EVAL", "return tostring(redis.call('TTL', KEYS[1]))", "1", "b"))
	})
}

func TestChangeNamesALongPause(t *testing.T) {
	var warnings strings.Builder
	a := &app{Program: cli.Program{Err: &warnings}}
	require.NoError(t, a.warnOfPauses([]largeShard{{Shard: 7, Bytes: 1 << 30, Seconds: 10.24}}))
	require.Contains(t, warnings.String(), "shard 7 has 1024 MiB, so its commands wait for about 10.2 s")
}

func TestToolsWarnOfClusterClientsAtAGroupThatForwards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one := inproc.StartSharded(t, masters, 1, 1, func(o *server.Options) { o.Forward = true })
		two := inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		warnings := func() int {
			return strings.Count(do("status").stdout+do("shard", "join", "2", two.Addrs[0], "--dry-run").stderr, "option set forward no")
		}
		succeeds(t, ctl(t, "compare", one.Addrs[0], one.Addrs[0]))
		require.Zero(t, warnings())
		dialPlain(t, one.Addrs[0]).send("CLUSTER SLOTS")
		require.GreaterOrEqual(t, warnings(), 2)
		succeeds(t, ctl(t, "--addr", one.Addrs[0], "option", "set", "forward", "no"))
		require.Zero(t, warnings())
	})
}
