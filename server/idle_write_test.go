package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestWritesThatChangeNothingSkipTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader := g.dialLeader()
		require.Equal(t, []string{"OK", "OK"}, leader.pipeline("SET lock other", "XGROUP CREATE s g $ MKSTREAM"))
		polls := []string{"RPOP jobs", "SET lock me NX PX 30000", "DEL absent", "GETEX absent EX 9", "ZPOPMIN absent", "SPOP absent 2", "LPOP jobs 2", "XTRIM s MAXLEN ~ 9"}
		if !bubble.Real { // on a busy machine, the consumer may fall silent between two polls
			polls = append(polls, "XREADGROUP GROUP g c STREAMS s >", "XAUTOCLAIM s g c 60000 0")
		}
		for i := range g.nodes {
			c := g.dial(i)
			for _, line := range polls {
				requireNoSlots(t, leader, c, line, c.do(line))
			}
			require.Equal(t, []string{"1", "1"}, leader.pipeline("RPUSH jobs a", "DEL lock"))
			require.Equal(t, []string{`"a"`, "0", "OK", `"me"`}, c.pipeline("RPOP jobs", "LLEN jobs", "SET lock me NX", "GET lock"))
		}
	})
}

func TestAPipelineThatBeginsWithAPollKeepsItsSlot(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		for commands, replies := range map[string]string{
			"RPOP q, LLEN q, SET k 1, GET k":           `"a", 0, OK, "1"`,
			"LLEN q, RPOP q, PING, RPUSH q b, RPOP q":  `1, "a", PONG, 1, "b"`,
			"RPOP q, MULTI, SET k 2, EXEC":             `"a", OK, QUEUED, [OK]`,
			"RPOP q, PUBLISH c m, SET k 3":             `"a", 0, OK`,
			"RPOP none, RPOP q, LLEN q, RPOP q":        `nil, "a", 0, nil`,
			"CLIENT REPLY SKIP, RPOP q, SET k 4, PING": `OK, PONG`,
		} {
			c := g.dial(member)
			for range 8 {
				require.Equal(t, "nil", c.do("RPOP q"))
			}
			require.Equal(t, "1", c.do("RPUSH q a"))
			g.requireOneSlot(member, c, commands, replies)
		}
	})
}

func TestMonitorAndStatisticsShowATriedWriteOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, monitor := g.dial(0), g.dial(0)
		require.Equal(t, "OK", monitor.do("MONITOR"))
		for _, line := range []string{"RPOP q", "RPOP q", "RPOP q", "RPUSH q a", "RPOP q", "ECHO end"} {
			c.do(line)
			require.Contains(t, monitor.next(), `] "`+strings.Fields(line)[0]+`"`)
		}
		require.Contains(t, c.text("INFO commandstats"), "cmdstat_rpop:calls=4,")
	})
}

func TestATriedWriteKeepsItsRefusalsAndEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, c, subscriber := g.dialLeader(), g.dial(g.follower()), g.dialLeader()
		requireNoSlots(t, leader, c, "GETDEL absent", "nil")
		require.Equal(t, "OK", leader.do("CONFIG SET notify-keyspace-events Em"))
		subscriber.do("SUBSCRIBE __keyevent@0__:keymiss")
		require.Equal(t, "nil", c.do("GETDEL absent"))
		require.Contains(t, subscriber.next(), "absent")

		requireNoSlots(t, leader, c, "RPOP absent", "nil")
		require.Equal(t, "OK", leader.do("CONFIG SET min-replicas-to-write 3"))
		require.Equal(t, "OK", c.do("CONFIG SET min-replicas-to-write 3"))
		require.Eventually(t, func() bool { return strings.HasPrefix(c.do("SET k v"), "-NOREPLICAS") }, patience, 50*time.Millisecond)
		require.Contains(t, c.do("RPOP absent"), "-NOREPLICAS")
	})
}

// Another copy of the operation could write after the reply.
func TestAPollInASessionIsLogged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		requireNoSlots(t, c, c, "LPOP jobs", "nil")
		once := "DISKV.ONCE jobs " + c.text("DISKV.SESSION") + " 1 LPOP jobs"
		require.Equal(t, []string{"nil", "1", "nil"}, []string{c.do(once), c.do("RPUSH jobs a"), c.do(once)})
	})
}

func TestForwardedPollsSkipTheLog(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		cl := steadyCluster(t, forwarding)
		c, owner := cl.groups[0].dial(cl.groups[0].follower()), cl.groups[1].dialLeader()
		key := cl.keyOf(2)
		requireNoSlots(t, owner, c, "RPOP "+key, "nil")
		require.Equal(t, "1", owner.do("RPUSH "+key+" a"))
		require.Equal(t, `"a"`, c.do("RPOP "+key))
	})
}

func TestARepeatedScriptLoadSkipsTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader := g.dialLeader()
		const load = "SCRIPT LOAD return(7)"
		reply, call := leader.do(load), "EVALSHA "+leader.text(load)+" 0"
		for i := range g.nodes {
			c := g.dial(i)
			requireNoSlots(t, leader, c, load, reply)
			require.Equal(t, "OK", leader.do("SCRIPT FLUSH"))
			require.Equal(t, []string{reply, "7"}, c.pipeline(load, call))
			require.Equal(t, []string{reply, "OK", reply, "7"}, c.pipeline(load, "SCRIPT FLUSH", load, call))
			require.Equal(t, "7", leader.do(call))
		}
	})
}
