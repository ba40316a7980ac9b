package server_test

import (
	"bufio"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (c *conn) awaitBlocked(clients string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return strings.Contains(c.text("INFO clients"), "blocked_clients:"+clients+"\r") }, patience, time.Millisecond)
}

func TestPauseHoldsBackWrites(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1)
	c, tx, gone, lent := g.dial(0), g.dial(0), g.dial(0), lentConn(t, g.nodes[0].Addr())
	require.Equal(t, "OK", c.do("CLIENT PAUSE 600000 WRITE"))
	require.Equal(t, "OK", c.do("CLIENT PAUSE 0 WRITE"), "it does not shorten the pause")
	_, err := io.WriteString(lent, "EXISTS k\r\nSET k v\r\n")
	require.NoError(t, err)
	requireReplies(t, lent, ":0\r\n")
	require.Equal(t, []string{"OK", "QUEUED"}, tx.pipeline("MULTI", "INCR n"))
	require.NoError(t, tx.Send("EXEC"))
	require.NoError(t, gone.Send("INCR", "n"))
	c.awaitBlocked("3")
	gone.Close()
	c.awaitBlocked("2")
	require.Equal(t, "0", c.do("DBSIZE"))

	require.Equal(t, "OK", c.do("CLIENT UNPAUSE"))
	requireReplies(t, lent, "+OK\r\n")
	require.Equal(t, "[1]", tx.receive())

	begun := time.Now()
	require.Equal(t, []string{"OK", `"v"`}, c.pipeline("CLIENT PAUSE 50", "GET k"))
	require.GreaterOrEqual(t, time.Since(begun), 50*time.Millisecond)
}

func TestMonitorShowsCommandsWithoutCredentials(t *testing.T) {
	t.Parallel()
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
}

func TestMaxmemoryIsLoweredWhileRunning(t *testing.T) {
	t.Parallel()
	c := startGroup(t, 1).dial(0)
	require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 2000)))
	require.Contains(t, c.do("CONFIG SET maxmemory 1kb daemonize yes"), "immutable")
	require.Equal(t, "1", c.do("INCR n"), "a refused CONFIG SET changes nothing")
	require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1kb appendonly yes hz 50"))
	require.Equal(t, `["maxmemory" "1024" "hz" "50"]`, c.do("CONFIG GET maxmemory hz"))
	require.Contains(t, c.do("INCR n"), "-OOM")
	require.Equal(t, "OK", c.do("CONFIG SET maxmemory 0"))
	require.Equal(t, "2", c.do("INCR n"))
}

func TestLatencySpikes(t *testing.T) {
	t.Parallel()
	c := startGroup(t, 1).dial(0)
	require.Equal(t, []string{"OK", "[]"}, c.pipeline("DEBUG SLEEP 0.02", "LATENCY LATEST"))
	c.pipeline("CONFIG SET latency-monitor-threshold 10", "DEBUG SLEEP 0.02", "CONFIG SET latency-monitor-threshold 0")
	require.Regexp(t, `^\[\["command" \d+ \d\d+ \d\d+\]\]$`, c.do("LATENCY LATEST"))
	require.Contains(t, c.text("LATENCY GRAPH command"), " ms ###")
	require.Contains(t, c.do("LATENCY HISTOGRAM debug"), `"debug|sleep" ["calls" 2`)
	require.Equal(t, []string{"0", "1", "[]"}, c.pipeline("LATENCY RESET other", "LATENCY RESET", "LATENCY HISTORY command"))
}

func TestSaveWaitsForItsSnapshot(t *testing.T) {
	t.Parallel()
	c := startGroup(t, 1).dial(0)
	c.pipeline("SET k 1", "BGSAVE", "SET k 2")
	applied := number(t, c.text("INFO"), "slot_applied")
	require.Equal(t, "OK", c.do("SAVE"))
	require.GreaterOrEqual(t, number(t, c.text("INFO"), "snapshot_slot"), applied)
}
