package server_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

func TestSlowlogKeepsTheNewestSlowCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		peers, err := process.FreePorts(2) // a write must take time, also in a bubble
		require.NoError(t, err)
		g := steadyGroup(t, 2, func(o *server.Options) { o.Peers, o.Listen = peers, peers[o.Index] })
		c := g.dial(g.leader())
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-max-len 2 slowlog-log-slower-than 0"))
		require.Equal(t, "OK", c.do("CLIENT SETNAME me"))
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 200)))
		require.Equal(t, "OK", c.args(append([]string{"MSET"}, strings.Fields(strings.Repeat("{k} v ", 20))...)...))
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than -1"))
		require.Equal(t, "2", c.do("SLOWLOG LEN"))
		v, err := c.Do("SLOWLOG", "GET")
		require.NoError(t, err)
		require.Len(t, v.Elems, 2)
		words := v.Elems[0].Elems[3]
		require.Len(t, words.Elems, 32)
		require.Equal(t, "... (10 more arguments)", string(words.Elems[31].Str))
		require.Equal(t, "me", string(v.Elems[1].Elems[5].Str))
		require.Equal(t, clientField(t, c.text("CLIENT INFO"), "addr"), string(v.Elems[1].Elems[4].Str))
		require.InDelta(t, time.Now().Unix(), v.Elems[1].Elems[1].Int, 60)
		require.Positive(t, v.Elems[1].Elems[2].Int)
		require.Equal(t, `"SET"`, show(v.Elems[1].Elems[3].Elems[0]))
		require.Equal(t, "OK", c.do("SLOWLOG RESET"))
		require.Equal(t, "[]", c.do("SLOWLOG GET -1"))

		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 100"))
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 200)))
		require.Contains(t, c.do("SLOWLOG GET 1"), `["SET" "k" "`+strings.Repeat("v", 128)+`... (72 more bytes)"]`)
	})
}

func TestSlowlogNamesTheStages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, lagging)
		stagesOf := func(member int, command string) (slowest string, us map[string]int64) {
			c := g.dial(member)
			require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0"))
			require.NotContains(t, c.do(command), "-")
			v, err := c.Do("DISKV.SLOWLOG", "-1")
			require.NoError(t, err)
			e := v.Elems[slices.IndexFunc(v.Elems, func(e resp.Value) bool { return strings.HasPrefix(command, string(e.Elems[3].Elems[0].Str)) })].Elems
			require.Contains(t, c.do("SLOWLOG GET -1"), show(resp.Value{Kind: resp.KindArray, Elems: e[:6]}))
			us, sum := make(map[string]int64), int64(0)
			for pair := range strings.SplitSeq(string(e[7].Str), ",") {
				stage, number, _ := strings.Cut(pair, "=")
				us[stage], err = strconv.ParseInt(number, 10, 64)
				require.NoError(t, err)
				require.GreaterOrEqual(t, us[stage], int64(0), stage)
				sum += us[stage]
			}
			require.InDelta(t, e[2].Int, sum, float64(len(us)))
			return string(e[6].Str), us
		}
		for _, command := range []string{"RPUSH k v", "LLEN k", "BLPOP k 0"} {
			slowest, us := stagesOf(g.leader(), command)
			require.Zero(t, us["forward"], command)
			require.Positive(t, us["queue"]+us["disk"]+us["quorum"]+us["reply"], command)
			require.Equal(t, slices.Max(slices.Collect(maps.Values(us))), us[slowest], command)
			slowest, _ = stagesOf(g.follower(), command)
			require.Equal(t, "forward", slowest, command)
		}
		_, metrics := g.get(g.follower(), "/metrics")
		require.Contains(t, metrics, `diskv_slow_commands_total{stage="forward"} 3`)
	})
}

// The member with the client counts and logs, although all members execute.
func TestCommandsInsideScriptsAndTransactionsAreLoggedAndCounted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for _, member := range []int{g.leader(), g.follower()} {
			c := g.served(member)
			c.pipeline("SET k x", "CLIENT SETNAME me", "CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET")
			before := clientField(t, c.text("CLIENT INFO"), "tot-cmds")
			c.args("EVAL", "redis.pcall('incr', 'k') return redis.call('strlen', 'k')", "0")
			c.args("EVAL_RO", "return redis.call('strlen', 'k')", "0")
			c.pipeline("MULTI", "APPEND k y", "EXEC", "MULTI", "STRLEN k", "EXEC")
			c.pipeline("WATCH k", "DEL k", "MULTI", "STRLEN k", "EXEC")
			n, err := strconv.Atoi(before)
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(n+16), clientField(t, c.text("CLIENT INFO"), "tot-cmds"))

			v, err := c.Do("SLOWLOG", "GET", "-1")
			require.NoError(t, err)
			var names []string
			for _, e := range slices.Backward(v.Elems) {
				if string(e.Elems[5].Str) == "me" {
					names = append(names, string(e.Elems[3].Elems[0].Str))
				}
			}
			require.Equal(t, "SLOWLOG CLIENT incr strlen EVAL strlen EVAL_RO MULTI APPEND MULTI STRLEN WATCH DEL MULTI CLIENT", strings.Join(names, " "))
			stats := c.text("INFO commandstats latencystats errorstats")
			require.Regexp(t, `cmdstat_incr:calls=1,.*failed_calls=1`, stats)
			require.Contains(t, stats, "cmdstat_strlen:calls=3,")
			require.Contains(t, stats, "latency_percentiles_usec_strlen:")
			require.Contains(t, stats, "errorstat_ERR:count=1")
		}
	})
}

func TestTransactionCountsItsCommandsAndNoSteps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("SET k v", "CONFIG RESETSTAT", "WATCH k", "MULTI", "INCR n", "GET k", "EXEC")
		require.Contains(t, c.text("INFO stats"), "total_commands_processed:6\r\n")
	})
}
