package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
)

// A group at its memory limit refuses growing writes, and serves reads and deletes.
// This also holds after a start with less memory than the data takes.
func TestFullMemory(t *testing.T) {
	t.Parallel()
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
}

func TestTransactionsAtTheMemoryLimit(t *testing.T) {
	t.Parallel()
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
}
