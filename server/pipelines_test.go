package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// slotsOf returns the number of slots that a member applies during a function.
func (g *group) slotsOf(member int, run func()) int64 {
	g.t.Helper()
	c := g.dial(member)
	defer c.Close()
	applied := func() int64 { return int64(c.infoNumber("slot_applied")) }
	c.do("DEL registers-the-origin")
	before := applied()
	run()
	return applied() - before
}

// atLeaderAndFollower runs a test at each kind of member that submits the writes of its clients itself.
func atLeaderAndFollower(t *testing.T, test func(t *testing.T, g *group, member int)) {
	t.Helper()
	bubble.Run(t, "single", func(t *testing.T) { test(t, startGroup(t, 1), 0) })
	bubble.Run(t, "group", func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		g.served(g.follower()).Close()
		test(t, g, g.leader())
		g.dial(g.leader()).do("FLUSHALL")
		g.AwaitEven()
		test(t, g, g.follower())
	})
}

// requireOneSlot sends commands in one write, and checks their replies. Commas separate both.
func (g *group) requireOneSlot(member int, c *conn, commands, replies string) {
	g.t.Helper()
	slots := g.slotsOf(member, func() { require.Equal(g.t, replies, c.exchangeAll(commands)) })
	if !bubble.Real { // a real group may log something of its own meanwhile
		require.EqualValues(g.t, 1, slots, commands)
	}
}

func TestTransactionsAndHandlersShareASlot(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		g.requireOneSlot(member, c,
			"INCR n, MULTI, INCR n, GET n, EXEC, PING, SELECT 1, INCR n, ECHO x, MULTI, INCR n, DISCARD, UNWATCH, SELECT 99, MULTI, INCR n, EXEC, SELECT 0",
			`1, OK, QUEUED, QUEUED, [2 "2"], PONG, OK, 1, "x", OK, QUEUED, OK, OK, -ERR DB index is out of range, OK, QUEUED, [2], OK`)
		g.requireOneSlot(member, c, "INCR n, CLIENT REPLY SKIP, PING, CLIENT REPLY SKIP, TIME, INCR n, CLIENT REPLY SKIP, INCR n, PING", "3, 4, PONG")
		require.Equal(t, `6, OK, QUEUED, -ERR wrong number of arguments for 'get' command, -EXECABORT Transaction discarded because of previous errors., 7`,
			c.exchangeAll("INCR n, MULTI, INCR n, GET, EXEC, INCR n"))
	})
}

func TestTimeIsNotOlderThanAnEarlierWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		replies := startGroup(t, 1, slowFsync).dial(0).pipeline("XADD s * f v", "TIME")
		var written, seconds, micros int64
		_, err := fmt.Sscanf(replies[0]+replies[1], `"%d-0"["%d" "%d"]`, &written, &seconds, &micros)
		require.NoError(t, err)
		require.Greater(t, seconds*1000+micros/1000, written, "the write has waited for its fsync")
	})
}

func TestTheClocksOfAPipelineNeverRunBackwards(t *testing.T) {
	t.Parallel()
	const writing = `EVAL redis.call('INCR','n')return(redis.call('TIME')) 0`
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding, slowFsync)
		g.served(g.follower()).Close()
		for member := range 2 {
			lines := []string{"INCR n", writing, "TIME", writing, "TIME", "GET n", "TIME", writing, "TIME", "GET n", "TIME"}
			var dates []int64
			for i, reply := range g.dial(member).pipeline(lines...) {
				if !strings.HasSuffix(lines[i], " n") {
					var seconds, micros int64
					_, err := fmt.Sscanf(reply, `["%d" "%d"]`, &seconds, &micros)
					require.NoError(t, err, reply)
					dates = append(dates, seconds*1e6+micros)
				}
			}
			require.IsNonDecreasing(t, dates)
		}
	})
}

func TestEarlyRepliesKeepTheirPlaceBehindADeclinedTrial(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		sha := strings.Trim(c.args("SCRIPT", "LOAD", fmt.Sprintf("return redis.call('INCR','n') -- %d", member)), `"`)
		require.Equal(t, `nil, "a", 1, "b", "1", "c", 2, "d"`,
			c.exchangeAll(strings.ReplaceAll("GET n, ECHO a, S., ECHO b, GET n, ECHO c, S., ECHO d", "S.", "EVALSHA "+sha+" 0")))
	})
}

func TestInvalidationsPrecedeEarlyReplies(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.tracked(member, "")
		require.Equal(t, "0", c.do("EXISTS a b"))
		g.requireOneSlot(member, c, "INCR a, PING, MULTI, INCR b, EXEC, PING",
			`1, >invalidate ["a"], PONG, OK, QUEUED, [1], >invalidate ["b"], PONG`)
		require.Equal(t, "2", c.do("EXISTS a b"))
		g.requireOneSlot(member, c, "INCR a, PING, PUBLISH c m, INCR b, PING, GET b",
			`2, >invalidate ["a"], PONG, 0, 2, >invalidate ["b"], PONG, "2"`)
	})
}

// longPipelines returns commands that exceed the read buffer. The first ends with a command at the end of each buffer.
func longPipelines() []string {
	return []string{
		strings.Repeat("SET key 123456\r\n", 1000),
		strings.Repeat("MULTI\r\nSET key 1\r\nEXEC\r\n", 500),
		strings.Repeat(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$20000\r\n%020000d\r\n", 0), 2),
	}
}

func TestTheReadBufferCutsNoPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		for _, commands := range longPipelines() {
			if bubble.Real && len(commands) > 16<<10 {
				continue // a kernel may deliver it in parts
			}
			slots := func() int64 {
				for range 4 {
					c.do("EXISTS absent") // a poller takes the connection
				}
				return g.slotsOf(0, func() {
					require.NoError(t, c.SendRaw(commands+"EXISTS absent\r\n", 0))
					for reply := ""; reply != "0"; {
						reply = c.next()
					}
				})
			}
			require.EqualValues(t, 1, min(slots(), slots())) // the group may log something of its own
		}
	})
}

func TestTLSCutsNoPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, config := newAuthority(t)
		g := startGroup(t, 1, withTLS(dir))
		config.DynamicRecordSizingDisabled = true // one record arrives at once
		applied := func() int64 { return number(t, overTLS(g.nodes[0].Addr(), config, "INFO diskv\r\n"), "slot_applied") }
		before := applied()
		require.Equal(t, strings.Repeat("+OK\r\n", 1001), overTLS(g.nodes[0].Addr(), config, longPipelines()[0]+"SET last 1\r\n"))
		if !bubble.Real { // a kernel may deliver it in parts
			require.Equal(t, before+1, applied())
		}
	})
}
