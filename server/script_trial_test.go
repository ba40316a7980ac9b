package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// anyCall runs its arguments as one command. It has no spaces, so that it is one word of a line.
const anyCall = "return(redis.call(unpack(ARGV)))"

// callAny loads that script, and returns the beginning of a line that calls it.
func callAny(c *conn) string { return "EVALSHA " + c.text("SCRIPT LOAD "+anyCall) + " 0 " }

// requireNoSlots sends a line forty times. The group may use some slots by itself.
func requireNoSlots(t *testing.T, leader, c *conn, line, want string) {
	t.Helper()
	slot := func() int64 { return number(t, leader.text("INFO diskv"), "slot_commit") }
	before := slot()
	for range 40 {
		require.Equal(t, want, c.do(line), line)
	}
	require.Less(t, slot()-before, int64(20), line)
}

func TestScriptsThatWriteNothingSkipTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader := g.dialLeader()
		call := callAny(leader)
		require.Equal(t, `"l"`, leader.args("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('get', function(keys) return redis.call('get', keys[1]) end)"))
		for i := range g.nodes {
			c, value := g.dial(i), fmt.Sprintf(`"%d"`, i)
			require.Equal(t, "OK", c.do("READONLY"))
			require.Equal(t, "OK", leader.do(fmt.Sprint("SET k ", i)))
			for _, line := range []string{call + "GET k", "EVAL " + anyCall + " 0 GET k", "FCALL get 1 k"} {
				requireNoSlots(t, leader, c, line, value)
			}
			for range 10 { // a worker's busy time
				require.Equal(t, "1", c.do(call+"RPUSH jobs a"))
				require.Equal(t, `"a"`, c.do(call+"LPOP jobs"))
			}
			requireNoSlots(t, leader, c, call+"LPOP jobs", "nil")
		}
	})
}

func TestNoCommandOvertakesATrial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for i := range g.nodes {
			c := g.dial(i)
			call := callAny(c)
			require.Equal(t, "OK", c.do("SET n 0"))
			for range 8 {
				require.Equal(t, `"0"`, c.do(call+"GET n"))
			}
			require.Equal(t, []string{`"0"`, `"0"`, "1", `"1"`, `"1"`, "2", `"2"`, "OK", `"7"`},
				c.pipeline(call+"GET n", "GET n", call+"INCR n", "GET n", call+"GET n", call+"INCR n", call+"GET n", "SET n 7", call+"GET n"))
			require.NoError(t, c.SendRaw("CLIENT REPLY SKIP\r\n"+call+"INCR n\r\nGET n\r\n", 1))
			require.Equal(t, `"8"`, c.receive())
		}
	})
}

func TestMonitorAndStatisticsShowATriedScriptOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, monitor := g.dial(0), g.dial(0)
		call := "EVALSHA " + c.text("SCRIPT LOAD return(redis.call('exists','k')+redis.call(ARGV[1],'k'))") + " 0 "
		require.Equal(t, "OK", monitor.do("MONITOR"))
		require.Equal(t, []string{"0", "1", `"end"`}, c.pipeline(call+"strlen", call+"incr", "ECHO end"))
		for _, want := range []string{"EVALSHA", "exists", "strlen", "EVALSHA", "exists", "incr", "ECHO"} {
			require.Contains(t, monitor.next(), `] "`+want+`"`)
		}
		stats := c.text("INFO commandstats")
		for _, calls := range []string{"evalsha:calls=2,", "exists:calls=2,", "strlen:calls=1,", "incr:calls=1,"} {
			require.Contains(t, stats, "cmdstat_"+calls)
		}
	})
}

func TestATriedScriptKeepsTheRefusalsOfEVALSHA(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, c := g.dialLeader(), g.dial(g.follower())
		call := callAny(c)
		declared := "EVALSHA " + strings.Trim(c.args("SCRIPT", "LOAD", "#!lua\nreturn 1"), `"`) + " 0"
		require.Equal(t, "1", c.do(declared))
		require.Equal(t, "OK", leader.do("CONFIG SET min-replicas-to-write 3"))
		require.Equal(t, "OK", c.do("CONFIG SET min-replicas-to-write 3"))
		require.Eventually(t, func() bool { return strings.HasPrefix(c.do("SET k v"), "-NOREPLICAS") }, patience, 50*time.Millisecond)
		for _, c := range []*conn{leader, c} {
			require.Contains(t, c.do(declared), "-NOREPLICAS")
			require.Contains(t, c.do(call+"LPOP absent"), "-NOREPLICAS")
			requireNoSlots(t, leader, c, call+"EXISTS absent", "0")
		}
	})
}

// As in Redis, the flags of a script decide, and not what it does.
func TestAPauseOfWritesHoldsATriedScript(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, operator := g.dial(0), g.dial(0)
		call := callAny(c)
		declared := strings.Trim(c.args("SCRIPT", "LOAD", "#!lua flags=no-writes\nreturn 1"), `"`)
		require.Equal(t, "OK", operator.do("CLIENT PAUSE 3600000 WRITE"))
		require.Equal(t, "1", c.do("EVALSHA "+declared+" 0"))
		require.NoError(t, c.Send(strings.Fields(call+"EXISTS k")...))
		require.Eventually(t, func() bool { return number(t, operator.text("INFO clients"), "blocked_clients") == 1 }, patience, time.Millisecond)
		require.Equal(t, "OK", operator.do("CLIENT UNPAUSE"))
		require.Equal(t, "0", c.receive())
	})
}

func TestForwardedScriptsSkipTheLog(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		cl := steadyCluster(t, forwarding)
		c, owner := cl.groups[0].dial(cl.groups[0].follower()), cl.groups[1].dialLeader()
		key := cl.keyOf(2)
		call := "EVAL " + anyCall + " 1 " + key + " "
		require.Equal(t, "1", c.do(call+"INCR "+key))
		requireNoSlots(t, owner, c, call+"GET "+key, `"1"`)
		require.Equal(t, "2", c.do(call+"INCR "+key))
		require.Equal(t, []string{`"2"`, "3", `"3"`}, c.pipeline(call+"GET "+key, call+"INCR "+key, call+"GET "+key))

		long := "{" + key + "}" + strings.Repeat("x", 100_000)
		require.Equal(t, fmt.Sprint(len(long)), c.args("EVAL", "return #KEYS[1]", "1", long))
	})
}

// Another copy of the operation could write after the reply.
func TestAScriptInASessionIsLogged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		once := "DISKV.ONCE jobs " + c.text("DISKV.SESSION") + " 1 " + callAny(c) + "LPOP jobs"
		require.Equal(t, []string{"nil", "1", "nil"}, []string{c.do(once), c.do("RPUSH jobs a"), c.do(once)})
	})
}

func TestScriptsDrainAGroupWithLowDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 40)
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) {
			o.MinFreeBytes = leastFree
			o.FS = freeSpace{vfs.OS, func() (int64, error) {
				if o.Index == 0 {
					return 1 << 40, nil
				}
				return free.Load(), nil
			}}
		})
		call := callAny(g.dial(0))
		require.Equal(t, "6", g.dial(0).do("RPUSH jobs 0 0 1 1 2 2"))
		free.Store(lowFree())
		for i := range g.nodes {
			c, job := g.dial(i), fmt.Sprintf(`"%d"`, i)
			require.Eventually(t, func() bool { return strings.HasPrefix(c.do("SET k v"), "-MISCONF") }, patience, 50*time.Millisecond)
			require.Equal(t, call, callAny(c))
			require.Equal(t, job, c.do(call+"LINDEX jobs 0"))
			require.Equal(t, job, c.do(call+"LPOP jobs"))
			require.Equal(t, []string{"OK", "QUEUED", "[" + job + "]"}, c.pipeline("MULTI", call+"LPOP jobs", "EXEC"))
			require.Regexp(t, "^-MISCONF ", c.do(call+"RPUSH jobs 3"))
			require.Regexp(t, "^-MISCONF ", c.do(loadLongScript))
		}
	})
}

// The locks of rueidis do this.
func TestAScriptTracksTheKeyThatItHasWritten(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, other := g.tracked(0, ""), g.dial(0)
		const lock = "EVAL redis.call('set',KEYS[1],1);redis.call('get',KEYS[1]) 1 "
		require.Equal(t, "nil", c.do(lock+"a"))
		require.Equal(t, []string{"OK", "QUEUED", "[nil]"}, c.pipeline("MULTI", lock+"b", "EXEC"))
		require.Equal(t, `[OK "1" nil]`, c.pipeline("MULTI", "SET e 1", "GET e", "EVAL return 0", "EXEC")[4])
		require.Equal(t, "PONG", c.do("PING"))
		for _, key := range []string{"a", "b", "e"} {
			require.Equal(t, "1", other.do("DEL "+key))
			require.Equal(t, `>invalidate ["`+key+`"]`, c.next())
		}

		require.Equal(t, "nil", c.do("EVAL redis.call('get','c');redis.call('set','c',1) 0"))
		require.Equal(t, `>invalidate ["c"]`, c.next())
		require.Equal(t, "1", other.do("DEL c"))
		require.Equal(t, "0", c.do(callAny(other)+"EXISTS d"))
		require.Equal(t, "OK", other.do("SET d 1"))
		require.Equal(t, `>invalidate ["d"]`, c.next())
	})
}

func TestALowDiskRefusesAScriptBeforeTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 40)
		c := startGroup(t, 1, func(o *server.Options) {
			o.MinFreeBytes = leastFree
			o.FS = freeSpace{vfs.OS, func() (int64, error) { return free.Load(), nil }}
		}).dial(0)
		push := callAny(c) + "RPUSH jobs a"
		for i := range 10 { // the member learns that it always writes
			require.Equal(t, fmt.Sprint(i+1), c.do(push))
		}
		free.Store(lowFree())
		require.Eventually(t, func() bool { return strings.HasPrefix(c.do("SET k v"), "-MISCONF") }, patience, 50*time.Millisecond)
		refusal := c.do(push)
		require.Regexp(t, "^-MISCONF ", refusal)
		requireNoSlots(t, c, c, push, refusal)
	})
}

func TestClientCachingOutlastsADeclinedTrial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, other := g.tracked(0, "OPTIN"), g.dial(0)
		sha := other.text("SCRIPT LOAD redis.call('set','k',1);redis.call('get','k')")
		require.Equal(t, []string{"OK", "nil"}, c.pipeline("CLIENT CACHING YES", "EVALSHA "+sha+" 0"))
		require.Equal(t, "1", other.do("DEL k"))
		require.Equal(t, `>invalidate ["k"]`, c.next())
	})
}
