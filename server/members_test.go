package server_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// growable has the options of diskvd with a cluster secret.
func growable(o *server.Options) {
	inproc.Joinable(o)
	o.Forward = true
}

// order repeats a subcommand of DISKV.MEMBERS until it has ended.
func (c *conn) order(format string, args ...any) (reply string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		reply = c.do("DISKV.MEMBERS " + fmt.Sprintf(format, args...))
		return !strings.HasPrefix(reply, "-TRYAGAIN")
	}, patience, time.Millisecond)
	return reply
}

// eventually waits until the reply to a command contains a text, or lacks it.
func (c *conn) eventually(words, text string, contains bool) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		reply := c.do(words)
		assert.Equal(t, contains, strings.Contains(reply, text), reply)
	}, patience, 2*time.Millisecond, "%s: %s", words, text)
}

// countAt increments a key at an address, and reads it, until the returned function is called. Every
// reply must be the next number.
func countAt(t *testing.T, addr string) (stop func()) {
	t.Helper()
	var ended atomic.Bool
	var counting sync.WaitGroup
	c, key := dial(t, addr), "counter:"+addr
	counting.Go(func() {
		for n := int64(1); !ended.Load(); n++ {
			v, err := c.Do("INCR", key)
			if err != nil || v.Int != n {
				t.Errorf("INCR returned %d %q and the error %v, want %d", v.Int, v.Str, err, n)
				return
			}
			v, err = c.Do("GET", key)
			if err != nil || string(v.Str) != fmt.Sprint(n) {
				t.Errorf("GET returned %q and the error %v, want %d", v.Str, err, n)
				return
			}
		}
	})
	stop = func() {
		ended.Store(true)
		counting.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestSingleNodeGrowsAndShrinksUnderItsClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, growable)
		c, blocked, subscriber, monitor := dial(t, g.Addrs[0]), dial(t, g.Addrs[0]), dial(t, g.Addrs[0]), dial(t, g.Addrs[0])
		require.NoError(t, blocked.Send("BLPOP", "jobs", "0"))
		c.eventually("INFO clients", "blocked_clients:1", true)
		subscriber.do("SUBSCRIBE news")
		for range 10 {
			dial(t, g.Addrs[0]).do("PING")
		}
		stop := countAt(t, g.Addrs[0])
		g.Join()
		g.Join()
		stop()

		second := dial(t, g.Addrs[2])
		require.Equal(t, "1", second.do("PUBLISH news direct"))
		require.Equal(t, `["message" "news" "direct"]`, subscriber.next())
		second.args("EVAL", "return redis.call('PUBLISH', 'news', 'logged')", "0")
		require.Equal(t, `["message" "news" "logged"]`, subscriber.next())
		require.Equal(t, "1", second.do("RPUSH jobs first"))
		require.Equal(t, `["jobs" "first"]`, blocked.receive())
		require.Equal(t, "2", second.do("WAIT 2 0"))
		require.Equal(t, fmt.Sprintf(`["peers" %q]`, strings.Join(g.Addrs, ",")), c.do("CONFIG GET peers"))
		ids := regexp.MustCompile(`(?m)^id=\d+`).FindAllString(second.text("CLIENT LIST"), -1)
		require.Greater(t, len(ids), 14)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(ids))), len(ids))

		require.Equal(t, "OK", monitor.do("MONITOR"))
		late := dial(t, g.Addrs[g.Join()])
		for seen := false; !seen; { // the monitor reaches the new member a moment after its start
			late.do("ECHO late")
			c.do("ECHO here")
			for line := ""; !strings.Contains(line, "here"); seen = seen || strings.Contains(line, "late") {
				line = monitor.next()
			}
		}
		monitor.Close()

		stop = countAt(t, g.Addrs[2])
		for _, id := range []int{0, 3, 1} {
			require.Equal(t, strconv.Itoa(id), second.order("REMOVE %d", id))
			require.ErrorAs(t, g.AwaitEnd(id), new(*datadir.RetiredError))
		}
		stop()
		require.Equal(t, "2", second.order("REMOVE 2 %s", g.Addrs[0]), "another machine has the id")
		require.Contains(t, second.order("REMOVE 2"), "-ERR member 2 is the only one")
		require.Equal(t, "0", second.do("WAIT 0 0"))
		require.Equal(t, "0", second.do("PUBLISH news nobody"))
		require.Regexp(t, `^\[\[0 16383 \["`+g.Addrs[2]+`" 0 "00000102\w+" \[\]\]\]\]$`, second.do("DISKV.ROUTES"))
	})
}

func TestClientsAreOfferedOnlyMembersThatCount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Joinable, withSentinel)
		c, sentinel, events := dial(t, g.Addrs[2]), dial(t, g.Options[2].SentinelListen), dial(t, g.Options[2].SentinelListen)
		events.do("SUBSCRIBE +slave +sdown")
		events.message()
		offered := func(i int, is bool) {
			t.Helper()
			for _, words := range []string{"CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "SENTINEL SENTINELS mymaster"} {
				c.eventually(words, g.Addrs[i], is)
			}
			sentinel.eventually("SENTINEL SENTINELS mymaster", g.Options[i].SentinelListen, is)
		}
		awaitEvent := func(text string) {
			for heard := ""; !strings.Contains(heard, text); { // a busy member may seem to fail in between
				heard = events.next()
			}
		}
		spare := g.Spare()
		require.Equal(t, "3", c.order("ADD %s", g.Addrs[spare]))
		g.AwaitMembers(func(m *paxos.Membership) bool { return m.Joining != 0 })
		offered(spare, false)
		require.Contains(t, c.do("DISKV.MEMBERS LIST"), fmt.Sprintf(`"id" 3 "address" %q "state" "joining"`, g.Addrs[spare]))
		require.NotContains(t, c.do("DISKV.ROUTES")+c.do("SENTINEL REPLICAS mymaster"), g.Addrs[spare])

		g.Run(spare)
		offered(spare, true)
		awaitEvent(`"+slave" "slave ` + g.Addrs[spare])
		require.Equal(t, "1", c.order("REMOVE 1"))
		require.Error(t, g.AwaitEnd(1))
		offered(1, false)
		awaitEvent(`"+sdown" "slave ` + g.Addrs[1])
		own := strings.Trim(dial(t, g.Addrs[spare]).do("CLUSTER MYID"), `"`)
		require.Contains(t, c.text("CLUSTER NODES"), own+" "+g.Addrs[spare])
		c.eventually("SENTINEL CKQUORUM mymaster", "OK 3 usable", true)

		require.Equal(t, "0", c.order("LEADER TO 0"))
		require.Equal(t, "0", c.order("DRAIN 0 YES"))
		offered(0, false)
		require.NotContains(t, c.do("SENTINEL REPLICAS mymaster"), g.Addrs[0])
		require.Contains(t, c.do("DISKV.ROUTES"), g.Addrs[0], "the tools report on it")
		require.Contains(t, dial(t, g.Addrs[0]).text("CLUSTER NODES"), "myself,")
		require.Contains(t, c.order("LEADER TO 0"), "-ERR member 0 is drained")
		require.Contains(t, c.order("DRAIN 2 YES"), "-ERR without member 2 the group would lose its majority")
		require.Equal(t, "0", c.order("DRAIN 0 NO"))
		offered(0, true)
	})
}

func TestFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, growable)
		c := dial(t, g.Addrs[0])
		c.eventually("INFO replication", "role:master", true)
		for line, want := range map[string]string{
			"FAILOVER ABORT":            "-ERR No failover in progress.",
			"FAILOVER ABORT TIMEOUT 1":  "-ERR syntax error",
			"FAILOVER TO here":          "-ERR syntax error",
			"FAILOVER TO here x":        "-ERR value is not an integer or out of range",
			"FAILOVER TIMEOUT 0":        "-ERR FAILOVER timeout must be greater than 0",
			"FAILOVER FORCE TIMEOUT 10": "-ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
			"FAILOVER TO unix:/none 0":  "-ERR FAILOVER target HOST and PORT is not a replica.",
			"SENTINEL FAILOVER other":   "-ERR No such master with that name",
		} {
			require.Equal(t, want, c.do(line), line)
		}
		stop := countAt(t, g.Addrs[1])
		for _, line := range []string{"FAILOVER", "SENTINEL FAILOVER mymaster", "FAILOVER TO %s 0", "FAILOVER TO %s 0 FORCE TIMEOUT 60000"} {
			old := g.Leader()
			next := (old + 1) % 3
			c.eventually("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", g.Addrs[old], true)
			require.Equal(t, "OK", c.do(strings.Replace(line, "%s", g.Addrs[next], 1)))
			require.NotEqual(t, old, g.Leader(), line)
			if strings.Contains(line, " TO ") {
				require.Equal(t, next, g.Leader(), line)
			}
		}
		stop()

		require.Equal(t, "OK", c.do("CONFIG SET standalone-replies no"))
		follower := (g.Leader() + 1) % 3
		c = dial(t, g.Addrs[follower])
		c.eventually("INFO replication", "role:slave", true)
		require.Equal(t, "-ERR FAILOVER is not valid when server is a replica.", c.do("FAILOVER"))
		require.Equal(t, "OK", c.do("CLUSTER FAILOVER"))
		require.Equal(t, follower, g.Leader())
		require.Equal(t, "-ERR You should send CLUSTER FAILOVER to a replica", c.do("CLUSTER FAILOVER TAKEOVER"))
	})
}

func TestChangesOfMembersAreRefusedWithAReason(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, own := g.dial(0), g.Addrs[0]
		for line, want := range map[string]string{
			"ADD " + own + "x":           "restart it with --cluster-secret-file",
			"ADD here":                   "is neither host:port nor unix:/path",
			"ADD 127.0.0.1:0":            "its port is not a number",
			"REMOVE 7":                   "a number from 0 to 6",
			"REMOVE x":                   "a number from 0 to 6",
			"PRIORITY 0 256":             "a number from 0 to 255",
			"DRAIN 0 MAYBE":              "syntax error",
			"LEADER TO 3":                "the group has no member 3",
			"LEADER FROM 0":              "no other member",
			"JOIN " + own + " INSTEAD 1": "syntax error",
		} {
			require.Contains(t, c.order("%s", line), want, line)
		}
		require.Equal(t, "-ERR FAILOVER requires connected replicas.", c.do("FAILOVER"))
		require.Equal(t, "-NOGOODSLAVE No suitable replica to promote", c.do("SENTINEL FAILOVER mymaster"))
		require.Contains(t, c.do("DISKV.MEMBER MEMBERS REMOVE 0"), "-NOPERM only members")
		require.Equal(t, "OK", c.do("ACL SETUSER app on >pw ~* +@all -@admin"))
		require.Equal(t, "OK", c.do("AUTH app pw"))
		for _, line := range []string{"DISKV.MEMBERS LIST", "DISKV.MEMBERS REMOVE 0", "FAILOVER"} {
			require.Contains(t, c.do(line), "-NOPERM", line)
		}
	})
}

func TestStartingMemberReplacesOnlyADeadOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, growable)
		stop := countAt(t, g.Addrs[0])
		spare := g.Spare(func(o *server.Options) { o.Replace = new(2) })
		require.ErrorContains(t, g.TryRun(spare), "member 2 still runs at "+g.Addrs[2])
		g.Stop(2)
		g.Run(spare)
		g.AwaitReady()
		stop()
		c := dial(t, g.Addrs[0])
		c.eventually("DISKV.MEMBERS LIST", fmt.Sprintf(`"id" 2 "address" %q "state" "voter" "priority" 0 "drained" 0 "health" "current"`, g.Addrs[spare]), true)
		c.eventually("DISKV.ROUTES", g.Addrs[2], false)
		require.Contains(t, c.do("DISKV.MEMBERS JOIN "+g.Addrs[2]), "-NOPERM only diskvd --join")
	})
}

// Nobody could give the data back to the only voter.
func TestJoinerGetsASnapshotInsteadOfADamagedLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, growable, func(o *server.Options) { o.Replica.IdleTime, o.Replica.SnapshotMinBytes = time.Hour, 1<<40 })
		keys := strconv.Itoa(damageOldSegment(t, dial(t, g.Addrs[0]), g.Options[0].Dir))
		g.Join()
		require.Contains(t, g.Logs[0].String(), "the files are repaired from memory")
		g.Stop(0)
		g.Run(0)
		g.AwaitReady()
		require.NotContains(t, g.Logs[0].String(), "lost its disk")
		dial(t, g.Addrs[1]).eventually("DBSIZE", keys, true)
	})
}
