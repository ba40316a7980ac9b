package server_test

import (
	"bufio"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func (c *conn) awaitBlocked(clients string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return strings.Contains(c.text("INFO clients"), "blocked_clients:"+clients+"\r") }, patience, time.Millisecond)
}

func TestPauseOfWritesDelaysMigrate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, start := steadyGroup(t, 1).dial(0), time.Now()
		require.Equal(t, []string{"OK", "NOKEY"}, c.pipeline("CLIENT PAUSE 200 WRITE", "MIGRATE localhost 1 k 0 1"))
		require.GreaterOrEqual(t, time.Since(start), 200*time.Millisecond)
	})
}

func TestPauseHoldsBackWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, tx, gone, polled := g.dial(0), g.dial(0), g.dial(0), polledConn(t, g.nodes[0].Addr())
		require.Equal(t, "OK", c.do("CLIENT PAUSE 600000 WRITE"))
		require.Equal(t, "OK", c.do("CLIENT PAUSE 0 WRITE"), "it does not shorten the pause")
		_, err := io.WriteString(polled, "EXISTS k\r\nSET k v\r\n")
		require.NoError(t, err)
		requireReplies(t, polled, ":0\r\n")
		require.Equal(t, []string{"OK", "QUEUED"}, tx.pipeline("MULTI", "INCR n"))
		require.NoError(t, tx.Send("EXEC"))
		require.NoError(t, gone.Send("INCR", "n"))
		c.awaitBlocked("3")
		gone.Close()
		c.awaitBlocked("2")
		require.Equal(t, "0", c.do("DBSIZE"))

		require.Equal(t, "OK", c.do("CLIENT UNPAUSE"))
		requireReplies(t, polled, "+OK\r\n")
		require.Equal(t, "[1]", tx.receive())

		begun := time.Now()
		require.Equal(t, []string{"OK", `"v"`}, c.pipeline("CLIENT PAUSE 50", "GET k"))
		require.GreaterOrEqual(t, time.Since(begun), 50*time.Millisecond)
	})
}

func TestMonitorShowsCommandsWithoutCredentials(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, monitor := g.dial(0), rawConn(t, g.nodes[0].Addr())
		lines := bufio.NewScanner(monitor)
		next := func(send string) string {
			_, err := io.WriteString(monitor, send)
			require.NoError(t, err)
			require.True(t, lines.Scan())
			return lines.Text()[1:]
		}
		for range 3 {
			c.do("GET k") // a poller takes the client
		}
		require.Equal(t, "OK", next("MONITOR\r\n"))
		c.args("SET", "k", "a\"\r\n\xff")
		c.args("SET", "k", strings.Repeat("v", 1<<20))
		c.pipeline("NOSUCH", "CONFIG GET dir", "AUTH secret", "HELLO 2 AUTH default secret", "MULTI", "DEL k", "EXEC")
		for _, want := range []string{
			`"SET" "k" "a\"\r\n\xff"`, `"SET" "k" "..."`, `"AUTH" "(redacted)"`, `"HELLO" "2" "AUTH" "(redacted)" "(redacted)"`,
			`"MULTI"`, `"DEL" "k"`, `"EXEC"`,
		} {
			require.Regexp(t, `^\d+\.\d{6} \[0 \S+\] `+regexp.QuoteMeta(want)+`$`, next(""))
		}
		c.args("EVAL", "redis.call('select', 2) redis.call('del', 'k')", "0")
		require.Contains(t, next(""), `] "EVAL" `)
		require.Contains(t, next(""), `[0 lua] "select" "2"`)
		require.Contains(t, next(""), `[2 lua] "del" "k"`)
		require.Equal(t, "RESET", next("RESET\r\n"))
		c.do("GET k")
		require.Equal(t, "PONG", next("PING\r\n"))
	})
}

func TestMaxmemoryIsLoweredWhileRunning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 2000)))
		require.Contains(t, c.do("CONFIG SET maxmemory 1kb daemonize yes"), "immutable")
		require.Equal(t, "1", c.do("INCR n"), "a refused CONFIG SET changes nothing")
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1kb appendonly yes hz 50"))
		require.Equal(t, `["hz" "50" "maxmemory" "1024"]`, c.do("CONFIG GET maxmemory hz"))
		require.Contains(t, c.do("INCR n"), "-OOM")
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 0"))
		require.Equal(t, "2", c.do("INCR n"))
	})
}

func TestLatencySpikes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		require.Equal(t, []string{"OK", "[]"}, c.pipeline("DEBUG SLEEP 0.02", "LATENCY LATEST"))
		c.pipeline("CONFIG SET latency-monitor-threshold 10", "DEBUG SLEEP 0.02", "CONFIG SET latency-monitor-threshold 0")
		require.Regexp(t, `^\[\["command" \d+ \d\d+ \d\d+\]\]$`, c.do("LATENCY LATEST"))
		require.Contains(t, c.text("LATENCY GRAPH command"), " ms ###")
		require.Contains(t, c.do("LATENCY HISTOGRAM debug"), `"debug|sleep" ["calls" 2`)
		require.Equal(t, []string{"0", "1", "[]"}, c.pipeline("LATENCY RESET other", "LATENCY RESET", "LATENCY HISTORY command"))
	})
}

func TestSaveWaitsForItsSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("SET k 1", "BGSAVE", "SET k 2")
		applied := number(t, c.text("INFO"), "slot_applied")
		require.Equal(t, "OK", c.do("SAVE"))
		require.GreaterOrEqual(t, number(t, c.text("INFO"), "snapshot_slot"), applied)
	})
}

func TestScriptsWithoutWritesPassAPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, writer := g.dial(0), g.dial(0)
		const source = "#!lua flags=no-writes\nreturn 7"
		c.args("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 8 end, flags={'no-writes'}}")
		c.do("CLIENT PAUSE 600000 WRITE")
		require.Equal(t, "7", c.args("EVAL", source, "0"))
		sha := strings.Trim(c.args("SCRIPT", "LOAD", source), `"`)
		require.Equal(t, "[7 8]", c.pipeline("MULTI", "EVALSHA "+sha+" 0", "FCALL f 0", "EXEC")[3])
		require.NoError(t, writer.Send("EVAL", "return 9", "0"))
		c.awaitBlocked("1")
		c.do("CLIENT UNPAUSE")
		require.Equal(t, "9", writer.receive())
	})
}

func TestStatisticsCountInnerCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("SET k v", "CONFIG RESETSTAT", "MULTI", "INCR n", "EXEC")
		c.args("EVAL", "redis.pcall('incr') redis.call('incr', 'k')", "0")
		stats := c.text("INFO commandstats errorstats")
		require.Regexp(t, `cmdstat_incr:calls=2,.*rejected_calls=1,failed_calls=1`, stats)
		require.Contains(t, stats, "errorstat_ERR:count=2")
		c.do("CONFIG RESETSTAT")
		require.NotContains(t, c.text("INFO commandstats"), "incr")
	})
}

func TestMinReplicasToWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		require.Equal(t, []string{"1", "OK"}, c.pipeline("INCR n", "CONFIG SET min-slaves-to-write 1"))
		require.Contains(t, c.do("INCR n"), "-NOREPLICAS")
		require.Regexp(t, "-EXECABORT.*NOREPLICAS", c.pipeline("MULTI", "INCR n", "EXEC")[2])
		require.Contains(t, c.args("EVAL", "return redis.call('incr', 'n')", "0"), "-NOREPLICAS")
		require.Equal(t, `"1"`, c.args("EVAL", "return redis.call('get', 'n')", "0"))
		require.Equal(t, []string{"OK", "2"}, c.pipeline("CONFIG SET min-replicas-max-lag 0", "INCR n"))
	})
}

func TestSettingsLimitTheBuffersOfClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, name := range []string{"client-query-buffer-limit", "maxmemory-clients"} {
			g := startGroup(t, 1)
			c, large := g.dial(0), rawConn(t, g.nodes[0].Addr())
			require.Equal(t, "OK", c.do("CONFIG SET "+name+" 1mb"))
			_, _ = io.WriteString(large, "*2\r\n$4\r\nECHO\r\n$4000000\r\n"+strings.Repeat("v", 2<<20))
			_, err := io.ReadAll(large)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded, name)
			require.Equal(t, "PONG", c.do("PING"))
		}
	})
}

func TestDebugReadsTheStateWhereAllowed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("HSET h f v", "CONFIG SET hash-max-ziplist-entries 0 appendonly no")
		require.Equal(t, `["appendonly" "yes"]`, c.do("CONFIG GET appendonly"))
		require.Equal(t, "OK", c.do("DEBUG RELOAD"))
		require.Contains(t, c.do("DEBUG OBJECT h"), "encoding:hashtable")
		require.Contains(t, c.text("INFO persistence"), "rdb_changes_since_last_save:1\r")
		require.Equal(t, "OK", c.do("SAVE"))
		require.Contains(t, c.text("INFO persistence"), "rdb_changes_since_last_save:0\r")

		c = startGroup(t, 1, func(o *server.Options) { o.DebugCommand = "no" }).dial(0)
		require.Contains(t, c.do("DEBUG RELOAD"), "--enable-debug-command")
	})
}
