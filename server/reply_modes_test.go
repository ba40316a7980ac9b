package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// exchangeAll sends commands, separated by commas, in one piece. It returns all that arrives up to the reply to a final ECHO.
func (c *conn) exchangeAll(commands string) string {
	c.t.Helper()
	require.NoError(c.t, c.SendRaw(strings.ReplaceAll(commands, ", ", "\r\n")+"\r\nECHO end\r\n", 0))
	var all []string
	for got := c.next(); got != `"end"`; got = c.next() {
		all = append(all, got)
	}
	return strings.Join(all, ", ")
}

func TestWritesWithoutRepliesShareTheirSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		before := number(t, c.text("INFO diskv"), "slot_commit")
		require.Equal(t, "OK", c.exchangeAll("CLIENT REPLY OFF, "+strings.Repeat("INCR n, ", 200)+"CLIENT REPLY ON"))
		require.Equal(t, "401", c.exchangeAll(strings.Repeat("CLIENT REPLY SKIP, INCR n, ", 200)+"INCR n"))
		require.Less(t, number(t, c.text("INFO diskv"), "slot_commit"), before+10)
	})
}

func TestReplyModesTakeEffectAtTheirPlace(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		for _, step := range [][2]string{
			{"INCR n, CLIENT REPLY SKIP, INCR n, INCR n", "1, 3"},
			{"CLIENT REPLY SKIP, RESET, PING", "PONG"},
			{"INCR n, CLIENT REPLY OFF, INCR n, NOSUCH, CLIENT REPLY SKIP, RESET", "4, RESET"},
			{"CLIENT REPLY OFF, WATCH n, MULTI, INCR n, EXEC, MULTI, PING, INCR n, EXEC, BLPOP l 0.01, CLIENT REPLY ON, INCR n", "OK, 8"},
		} {
			require.Equal(t, step[1], c.exchangeAll(step[0]), step[0])
		}
	})
}

// requireEndsMuted sends commands that are separated by commas, and requires that the connection ends after some replies.
func (c *conn) requireEndsMuted(commands string, replies ...string) {
	c.t.Helper()
	require.NoError(c.t, c.SendRaw(strings.ReplaceAll(commands, ", ", "\r\n")+"\r\n", len(replies)))
	for _, want := range replies {
		require.Equal(c.t, want, c.receive(), commands)
	}
	c.requireClosed()
}

func TestAMutedWriteThatFailsInAnOutageEndsItsConnection(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string]string{
		"off":               "CLIENT REPLY OFF, INCR n, CLIENT REPLY ON",
		"off, then silence": "CLIENT REPLY OFF, INCR n",
		"skip":              "CLIENT REPLY SKIP, INCR n, PING",
		"pop":               "CLIENT REPLY SKIP, BLMOVE a b LEFT LEFT 1, PING",
		"transaction":       "CLIENT REPLY OFF, MULTI, INCR n, EXEC, CLIENT REPLY ON",
		"mixed transaction": "CLIENT REPLY OFF, MULTI, CLIENT ID, INCR n, EXEC, CLIENT REPLY ON",
	} {
		for _, leads := range []bool{false, true} {
			bubble.Run(t, fmt.Sprint(name, ", leads=", leads), func(t *testing.T) {
				g := startGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = time.Second })
				member := g.follower()
				if leads {
					member = g.leader()
				}
				c := g.dial(member)
				c.await("OK", "SET n 0")
				g.stop(1 - member)
				c.requireEndsMuted("PING, "+commands, "PONG")
				g.awaitLog(member, "failed under CLIENT REPLY OFF or SKIP")
			})
		}
	}
}

func TestAMutedTransactionWithWatchedKeysEndsItsConnectionToo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = time.Second })
		leader := g.leader()
		c := g.dial(leader)
		c.await("OK", "WATCH n")
		g.stop(1 - leader)
		c.requireEndsMuted("CLIENT REPLY OFF, MULTI, INCR n, EXEC, CLIENT REPLY ON")
	})
}

func TestOnlyTheErrorsOfRedisStayMuted(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		require.Equal(t, "OK", c.exchangeAll("CLIENT REPLY OFF, SET k v, INCR k, LPUSH k a, SET k, NOSUCH, EVALSHA 0 0, "+
			"EVAL error('x') 0, MULTI, NOSUCH, EXEC, CLIENT REPLY ON"))

		require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 10"))
		g.dial(member).requireEndsMuted(`INCR n, CLIENT REPLY SKIP, EVAL "redis.call('INCR','n') while true do end" 0, PING`, "1")

		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1"))
		require.Contains(t, c.do("SET k w"), "-OOM")
		require.Equal(t, "OK", c.exchangeAll("CLIENT REPLY OFF, SET k w, MULTI, SET k w, EXEC, CLIENT REPLY ON"))
	})
}

func TestAMutedRedirectEndsItsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		g.dial(g.follower()).requireEndsMuted("CLIENT REPLY SKIP, INCR n, PING")
	})
}

func TestAMutedWriteAtTheDataLimitEndsItsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		c := g.dial(0)
		for i := 0; !strings.HasPrefix(c.do(fmt.Sprint("SETRANGE k", i, " 1000000 x")), "-OOM command not allowed"); i++ {
			require.Less(t, i, 128)
		}
		c.requireEndsMuted("CLIENT REPLY SKIP, SETRANGE other 1000000 x, PING")
	})
}
