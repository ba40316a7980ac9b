package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestRenameCommandForbidsACommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, directives(t, "requirepass pw\nrename-command FLUSHALL \"\"\nrename-command Monitor ''\nrename-command SFLUSH ''\nrename-command LPOS ''"))
		c := g.admitted(0, "AUTH pw")
		g.awaitLog(0, "commands=lpos")
		require.Equal(t, "OK", c.do("SET k v"))
		for _, line := range []string{"flushall", "FLUSHALL ASYNC", "MONITOR", "DISKV.DB 1 FLUSHALL", "DISKV.EXEC k 0 1 FLUSHALL"} {
			require.Contains(t, c.do(line), "-ERR unknown command", line)
		}
		require.Contains(t, c.pipeline("MULTI", "FLUSHALL", "EXEC")[2], "-EXECABORT")
		require.Contains(t, c.do("CONFIG SET script-forbidden-commands keys"), "immutable")
		require.Contains(t, c.do("EVAL return(redis.call([[flushall]])) 0"), "Unknown command")
		require.Equal(t, `"v"`, c.do("GET k"))
		require.Equal(t, "OK", c.do("FLUSHDB"))
	})
}

func TestFileWithValuesOfRedis8(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, directives(t, "requirepass pw\nmaxmemory-policy allkeys-lrm\nnotify-keyspace-events VKEAaco\nslowlog-max-len 5000000000"))
		require.Equal(t, `["maxmemory-policy" "allkeys-lrm" "notify-keyspace-events" "AocKEV" "slowlog-max-len" "5000000000"]`,
			g.admitted(0, "AUTH pw").do("CONFIG GET maxmemory-policy notify-keyspace-events slowlog-max-len"))
	})
}
