package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// A group at its memory limit refuses growing writes, and serves reads and deletes.
// This also holds after a start with less memory than the data takes.
func TestFullMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const oom = "-OOM command not allowed when used memory > 'maxmemory'."
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 })
		c := g.dial(0)
		require.EqualValues(t, 2<<20, number(t, c.text("INFO memory"), "maxmemory"), "the rest is for all else")
		value := strings.Repeat("v", 256<<10)
		written := 0
		for reply := "OK"; reply == "OK"; written++ {
			require.Less(t, written, 10)
			reply = c.args("SET", fmt.Sprint("k", written), value)
			if reply != "OK" {
				require.Equal(t, oom, reply)
			}
		}
		require.GreaterOrEqual(t, written, 8)
		require.Greater(t, number(t, c.text("INFO memory"), "used_memory"), int64(2<<20))
		require.Equal(t, `"v"`, c.do("GETRANGE k1 0 0"))
		require.Equal(t, "1", c.do("DEL k1"))
		require.Equal(t, "OK", c.do("SET k v"), "there is room again")

		g.stop(0)
		g.Options[0].MaxMemoryBytes = 1 << 20
		g.start(0)
		g.awaitReady()
		c = g.dial(0)
		require.Equal(t, `"v"`, c.do("GET k"))
		require.Equal(t, oom, c.do("SET k w"))
		for i := range written {
			c.do(fmt.Sprint("DEL k", i))
		}
		require.Equal(t, "OK", c.do("SET k w"))
	})
}

func TestTransactionsAtTheMemoryLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, operator := g.dial(0), g.dial(0)
		c.pipeline("SET k v", "MULTI", "SET k w")
		require.Equal(t, "OK", operator.do("CONFIG SET maxmemory 1"))
		c.script(`
		EXEC => -EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.
		MULTI => OK
		SET k w => -OOM command not allowed when used memory > 'maxmemory'.
		DISCARD => OK
		MULTI => OK
		GETDEL k => QUEUED
		EXEC => ["v"]`)
	})
}

func TestCacheEvictsInsteadOfRefusing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 })
		c, value := g.dial(0), strings.Repeat("v", 30_000)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory-policy allkeys-lru"))
		for i := range 150 {
			require.Equal(t, "OK", c.do("MULTI"))
			require.Equal(t, "QUEUED", c.args("SET", fmt.Sprint("k", i), value))
			require.Equal(t, "[OK]", c.do("EXEC"))
		}
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 100000"))
		require.Eventually(t, func() bool { return c.do("DBSIZE") == "3" }, patience, time.Millisecond, "an idle leader evicts too")
		require.EqualValues(t, 147, number(t, c.text("INFO stats"), "evicted_keys"))

		g.stop(0)
		g.start(0)
		g.awaitReady()
		c = g.dial(0)
		require.Equal(t, "3", c.do("DBSIZE"))
		require.Contains(t, c.text("INFO memory"), "maxmemory_policy:allkeys-lru")
	})
}

func TestCacheTakesLargeValuesAndALowerLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { o.MaxMemoryBytes, o.Forward = 64<<20, true })
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.args("EVAL", "for i = 1, 60000 do redis.call('set', 'k' .. i, i) end return redis.status_reply('OK')", "0"))
		used := number(t, c.text("INFO memory"), "used_memory")
		require.Equal(t, "OK", c.do(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", used)))
		for _, first := range []string{"SETRANGE large 999999 v", fmt.Sprint("CONFIG SET maxmemory ", used/2)} {
			require.NotContains(t, strings.Join(c.pipeline(append([]string{first}, slices.Repeat([]string{"SET small v"}, 20)...)...), " "), "OOM")
		}
		require.Eventually(t, func() bool { return number(t, c.text("INFO memory"), "used_memory") <= used/2 }, patience, 10*time.Millisecond)
	})
}

func TestEveryMemberKnowsTheReadsAtTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { o.Forward = true })
		c, next := g.dialLeader(), g.follower()
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0", "SET k v"))
		other := g.dial(next)
		require.Eventually(t, func() bool {
			c.do("GET k")
			return len(other.do("OBJECT FREQ k")) > 1
		}, patience, 10*time.Millisecond)
	})
}
