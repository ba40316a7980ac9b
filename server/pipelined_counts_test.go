//go:build !e2e

package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// requireCounts sends a pipeline of scripts that build their channels, between reads and other writes. Only room3 has receivers.
func requireCounts(t *testing.T, c *conn, key, channel string, receivers int) {
	t.Helper()
	c.do("DEL " + key)
	script := "EVAL return{redis.call('publish','room'.." + channel + ",'m'),redis.call('incr',KEYS[1])} 1 " + key
	var lines, want []string
	for i := range 40 {
		count := 0
		if i == 3 {
			count = receivers
		}
		call := script
		if channel == roomOfArgument {
			call = fmt.Sprint(script, " ", i)
		}
		lines = append(lines, call, "GET "+key, "INCR "+key)
		want = append(want, fmt.Sprintf("[%d %d]", count, 2*i+1), fmt.Sprintf(`"%d"`, 2*i+1), fmt.Sprint(2*i+2))
	}
	require.Equal(t, want, c.pipeline(lines...))
}

// The names of rooms: one that a member can foresee, and one from the data.
const roomOfArgument, roomOfData = "ARGV[1]", "((redis.call('get',KEYS[1])or'0')/2)"

func TestPipelinedScriptsCountTheirSubscribers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		g.crowd(g.follower())
		g.subscriber(0, "SUBSCRIBE room3")
		g.subscriber(1, "SUBSCRIBE room3")
		leader := g.dialLeader()
		slot := func() int64 { return number(t, leader.text("INFO diskv"), "slot_commit") }
		for _, c := range []*conn{g.dialLeader(), g.dial(g.follower())} {
			before := slot()
			requireCounts(t, c, "n", roomOfArgument, 2)
			require.Less(t, slot()-before, int64(15), "one refusal serves the whole pipeline")
			requireCounts(t, c, "n", roomOfData, 2)
		}
	})
}

func TestPipelinedScriptsThatDiscardTheCountShareASlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		g.crowd(g.follower())
		leader := g.dialLeader()
		slot := func() int64 { return number(t, leader.text("INFO diskv"), "slot_commit") }
		for _, c := range []*conn{g.dialLeader(), g.dial(g.follower())} {
			c.do("DEL n")
			var lines, want []string
			for i := range 40 {
				lines = append(lines, "EVAL redis.call('publish','room'..redis.call('incr',KEYS[1]),'m')return(0+redis.call('get',KEYS[1])) 1 n")
				want = append(want, fmt.Sprint(i+1))
			}
			before := slot()
			require.Equal(t, want, c.pipeline(lines...))
			require.Less(t, slot()-before, int64(5))
		}
	})
}

func TestScriptsCountTheSubscribersOfAMemberThatHasJustStarted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, restarted := g.dialLeader(), g.follower()
		for i := range 8 {
			publish := fmt.Sprint("EVAL return(redis.call('publish',ARGV[1],'m')) 0 room", i)
			g.subscriber((restarted+1)%3, fmt.Sprint("SUBSCRIBE room", i))
			g.stop(restarted)
			time.Sleep(2*time.Second + time.Duration(i)*35*time.Millisecond) // for each phase of the renewals
			g.start(restarted)
			g.subscriber(restarted, fmt.Sprint("SUBSCRIBE room", i))
			require.Equal(t, "2", leader.do(publish))
			require.Equal(t, "2", g.dial(restarted).do(publish))
		}
	})
}

func TestAMessageWaitsForTheScriptThatLacksACount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		g.crowd(0)
		subscriber := g.subscriber(0, "SUBSCRIBE news")
		replies := g.dial(0).pipeline("EVAL return(redis.call('publish','ne'..'ws','first')) 0", "PUBLISH news second", "SET k v")
		require.Equal(t, []string{"1", "1", "OK"}, replies)
		require.Contains(t, subscriber.next(), "first")
		require.Contains(t, subscriber.next(), "second")
	})
}

func TestPipelinedScriptsCountTheSubscribersOfAllGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 1, []func(*server.Options){forwarding})
		for _, g := range c.groups {
			g.subscriber(0, "SUBSCRIBE room3")
		}
		for _, g := range c.groups {
			conn := g.dial(0)
			conn.awaitExactly("2", "PUBLISH room3 m")
			for _, key := range []string{"a", "b"} { // one in each group
				requireCounts(t, conn, key, roomOfArgument, 2)
				requireCounts(t, conn, key, roomOfData, 2)
			}
		}
	})
}

func TestAScriptThatCountsOtherGroupsUsuallyRunsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const calls = 100
		c := clusterOf(t, steadyGroup, 2, 1, []func(*server.Options){forwarding})
		c.change("MOVE " + c.groups[0].dial(0).do("CLUSTER KEYSLOT a") + " 1")
		c.settle()
		conn, subscriber := c.groups[0].dial(0), c.groups[1].dial(0)
		before := conn.infoNumber("slot_commit")
		for i := range calls {
			subscriber.args("SUBSCRIBE", fmt.Sprint("room", i))
			require.Equal(t, "1", conn.args("EVAL", "redis.call('incr', KEYS[1]) return redis.call('publish', 'room' .. ARGV[1], 'm')", "1", "a", fmt.Sprint(i)))
			subscriber.next()
		}
		require.Less(t, conn.infoNumber("slot_commit")-before, 1.3*calls)

		before = conn.infoNumber("slot_commit")
		for i := range calls {
			replies := conn.pipeline("MULTI", fmt.Sprint("INCR {a}", i), fmt.Sprint("PUBLISH room", i, " m"), "EXEC")
			require.Equal(t, "[1 1]", replies[3])
		}
		require.Less(t, conn.infoNumber("slot_commit")-before, 1.3*calls, "transactions")
	})
}

func TestAScriptCountsTheSubscribersThatCameWhileItWaited(t *testing.T) {
	t.Parallel()
	for _, others := range []int{0, 200} {
		t.Run(fmt.Sprint(others, " other channels"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 1)
				if others > 0 {
					g.throng(0, others)
				}
				admin, publisher := g.dial(0), g.dial(0)
				require.Equal(t, "OK", admin.do("CLIENT PAUSE 60000 WRITE"))
				count := make(chan string)
				go func() { count <- publisher.args("EVAL", "return redis.call('publish', ARGV[1], 'm')", "0", "late") }()
				admin.await("blocked_clients:1", "INFO clients")
				g.subscriber(0, "SUBSCRIBE late")
				require.Equal(t, "OK", admin.do("CLIENT UNPAUSE"))
				require.Equal(t, "1", <-count)
			})
		})
	}
}

func TestASubscriptionWaitsForTheScriptsThatLackIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 3, []func(*server.Options){forwarding})
		c.change("MOVE 0-16383 1")
		c.settle()
		g, other := c.groups[0], c.groups[1]
		leader, caller := g.leader(), g.follower()
		publisher := g.dial(caller)
		publish := "EVAL return(redis.call('publish',ARGV[1],'m')) 1 k room"
		for i, subscriber := range []*conn{g.dial(caller), g.dial(3 - leader - caller), other.dial(0)} {
			for range 3 { // it learns to ask before the first run
				publisher.do(publish)
			}
			time.Sleep(time.Second)
			resume := g.stall(leader)
			count := make(chan string)
			go func() { count <- publisher.do(publish) }()
			time.Sleep(10 * time.Millisecond)
			begun := time.Now()
			time.AfterFunc(100*time.Millisecond, resume)
			require.Contains(t, subscriber.do("SUBSCRIBE room"), "subscribe")
			require.InDelta(t, 110, time.Since(begun).Milliseconds(), 10, "subscriber %d", i)
			<-count
		}
	})
}

func TestAScriptCountsTheSubscribersOfASilentMemberOfAnotherGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 3, []func(*server.Options){forwarding})
		c.change("MOVE 0-16383 1")
		c.settle()
		publisher, other := c.groups[0].dialLeader(), c.groups[1]
		silent := other.follower()
		other.subscriber(silent, "SUBSCRIBE room")
		other.subscriber(silent, "PSUBSCRIBE r*")
		other.subscriber(other.leader(), "SUBSCRIBE room")
		time.Sleep(10 * time.Second) // the idle links to it close
		other.interceptAfter(silent, make(chan struct{}))
		for range 2 {
			require.Equal(t, "3", publisher.do("EVAL return(redis.call('publish',ARGV[1],'m')) 1 k room"))
		}
	})
}
