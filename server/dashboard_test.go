package server_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// lookups returns the hits and misses of all members.
func (g *group) lookups() (counts [2]int64) {
	g.t.Helper()
	for i := range g.nodes {
		c := g.dial(i)
		info := c.text("INFO stats keyspace") // the latter waits for the log
		for j, name := range []string{"keyspace_hits", "keyspace_misses"} {
			m := regexp.MustCompile(name + `:(\d+)`).FindStringSubmatch(info)
			n, err := strconv.ParseInt(m[1], 10, 64)
			require.NoError(g.t, err)
			counts[j] += n
		}
	}
	return counts
}

func TestGroupCountsEachHitAndMissOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.dial(g.follower())
		c.pipeline("SET k v", "INCR n", "DEL n", "GET k", "MGET k nosuch nosuch", "EXISTS nosuch")
		require.Equal(t, [2]int64{2, 3}, g.lookups(), "writes do not count")
		c.pipeline("MULTI", "SET k w", "GET k", "GET nosuch", "EXEC", "GETSET k x")
		require.Equal(t, `"x"`, c.args("EVAL", "return redis.call('get', KEYS[1])", "1", "k"))
		require.Eventually(t, func() bool { return g.lookups()[0] >= 5 }, patience, 10*time.Millisecond, "the leader may apply them last")
		require.Equal(t, [2]int64{5, 4}, g.lookups(), "every member executes these")
	})
}

func TestLongReadCountsItsHitsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 1<<20)))
		c.do("MGET nosuch" + strings.Repeat(" k", 12))
		require.Eventually(t, func() bool { return g.lookups() == [2]int64{12, 1} }, patience, 10*time.Millisecond)
		require.Equal(t, "OK", c.do("CONFIG RESETSTAT"))
		require.Equal(t, [2]int64{}, g.lookups())
	})
}

func TestInfoEstimatesTheMeanTimeToLive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		const day = 24 * 60 * 60
		// Few keys count exactly. Many are sampled, in all shards or within one.
		for db, keys := range []struct {
			prefix string
			count  int
		}{{"k", 10}, {"k", 6000}, {"{tag}", 6000}} {
			c.do(fmt.Sprint("SELECT ", db))
			c.do("SET lasting v")
			c.args("EVAL", "for i = 1, ARGV[2] do redis.call('set', ARGV[1]..i, 'v', 'ex', math.floor(ARGV[3] * (i - 0.5) / ARGV[2])) end", "0",
				keys.prefix, strconv.Itoa(keys.count), strconv.Itoa(2000*day))
			m := regexp.MustCompile(fmt.Sprintf(`db%d:keys=%d,expires=%d,avg_ttl=(\d+)`, db, keys.count+1, keys.count)).FindStringSubmatch(c.text("INFO keyspace"))
			require.NotNil(t, m)
			ms, err := strconv.ParseInt(m[1], 10, 64)
			require.NoError(t, err)
			require.InEpsilon(t, 1000*day, ms/1000, 0.05, "%v", keys)
		}
	})
}

func TestInfoDescribesWhatClientsWaitFor(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.do("XGROUP CREATE s g $ MKSTREAM")
		g.dial(0).do("SUBSCRIBE news")
		g.dial(0).do("WATCH a b b")
		g.dial(0).do("WATCH b c")
		for _, line := range []string{"BLPOP x y 0", "BLPOP y 100000", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >"} {
			require.NoError(t, g.dial(0).Send(strings.Fields(line)...))
		}
		require.Eventually(t, func() bool { return strings.Contains(c.text("INFO clients"), "blocked_clients:3") }, patience, time.Millisecond)
		info := c.text("INFO clients")
		for name, want := range map[string]int64{
			"pubsub_clients": 1, "watching_clients": 2, "total_watched_keys": 3,
			"clients_in_timeout_table": 1, "total_blocking_keys": 3, "total_blocking_keys_on_nokey": 1,
		} {
			require.Equal(t, want, number(t, info, name), name)
		}
	})
}

func TestInfoShowsRatesSnapshotsAndTheZone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		require.Eventually(t, func() bool { return number(t, c.text("INFO stats"), "instantaneous_ops_per_sec") > 0 }, patience, 10*time.Millisecond)
		require.EqualValues(t, -1, number(t, c.text("INFO"), "rdb_last_bgsave_time_sec"))
		c.script(`
		SET k v => OK
		SAVE => OK
		CONFIG SET availability-zone north => OK`)
		info := c.text("INFO")
		require.EqualValues(t, 1, number(t, info, "rdb_saves"))
		require.GreaterOrEqual(t, number(t, info, "rdb_last_bgsave_time_sec"), int64(0))
		require.Positive(t, number(t, info, "eventloop_cycles"))
		require.Equal(t, number(t, info, "used_memory_rss")-number(t, info, "allocator_allocated"), number(t, info, "mem_fragmentation_bytes"))
		require.Contains(t, info, "availability_zone:north\r\n")
		require.Contains(t, c.do("HELLO"), `"availability_zone" "north"`)
		require.Contains(t, c.args("CONFIG", "SET", "availability-zone", "a\r\nrole:slave"), "line breaks")
	})
}

func TestDateInThePastCountsAsAnExpiry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, listener := g.dial(0), g.subscriber(0, "SUBSCRIBE __keyevent@0__:expired")
		c.do("CONFIG SET notify-keyspace-events Egx")
		c.pipeline("MSET a 1 b 2", "EXPIRE a -1", "SET b 3 PXAT 1", "SET absent 3 PXAT 1")
		listener.awaitPayload("a")
		listener.awaitPayload("b")
		require.EqualValues(t, 2, number(t, c.text("INFO stats"), "expired_keys"))
	})
}

// infoNumber returns a numeric field of INFO.
func (c *conn) infoNumber(name string) float64 {
	c.t.Helper()
	m := regexp.MustCompile(`\n` + name + `:(\S+)`).FindStringSubmatch(c.text("INFO"))
	require.NotNil(c.t, m, name)
	n, err := strconv.ParseFloat(m[1], 64)
	require.NoError(c.t, err)
	return n
}

func TestInfoMeasuresProgramsExpiryAndTheLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.args("SCRIPT", "LOAD", "return 1")
		require.Positive(t, c.infoNumber("used_memory_lua"))
		require.Zero(t, c.infoNumber("used_memory_functions"))
		c.args("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
		require.InDelta(t, c.infoNumber("used_memory_scripts"), c.infoNumber("used_memory_lua")+c.infoNumber("used_memory_functions"), 0)
		require.Positive(t, c.infoNumber("instantaneous_eventloop_cycles_per_sec"))

		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SET a v", "SET b v EX 1000"))
		require.Zero(t, c.infoNumber("expired_stale_perc"))
		require.Zero(t, c.infoNumber("total_eviction_exceeded_time"))
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 1"))
		require.Eventually(t, func() bool { return c.infoNumber("current_eviction_exceeded_time") > 0 }, patience, time.Millisecond)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 0"))
		require.Zero(t, c.infoNumber("current_eviction_exceeded_time"))
		require.Positive(t, c.infoNumber("total_eviction_exceeded_time"))

		require.Equal(t, "OK", c.do("SAVE"))
		require.NoError(t, g.halt(0))
		g.start(0)
		g.awaitReady()
		require.InDelta(t, 2, g.dial(0).infoNumber("rdb_last_load_keys_loaded"), 0)
	})
}
