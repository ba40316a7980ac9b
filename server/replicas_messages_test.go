package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resume"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// attachedFeed returns a replica of a member, once all members know of it.
func (g *group) attachedFeed(t *testing.T, member int) *feedConn {
	t.Helper()
	f := g.dialFeed(t, member)
	f.fullCopy()
	g.AwaitEven()
	return f
}

func TestAReplicaGetsThePlainMessagesOfEveryMemberInOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		f := g.attachedFeed(t, g.follower())
		local := g.subscriber(g.leader(), "SUBSCRIBE a")
		for i := range g.nodes {
			c := g.dial(i)
			c.do("SET k v")
			c.pipeline("PUBLISH a plain", "SPUBLISH b shard")
			c.do("EVAL return(redis.call('publish','a','script')) 0")
			c.do("PUBLISH a last")
			for _, want := range []string{"SET k v", "publish a plain", "spublish b shard", "PUBLISH a script", "publish a last"} {
				require.Equal(t, want, f.next())
			}
			for _, want := range []string{"plain", "script", "last"} {
				require.Equal(t, fmt.Sprintf(`["message" "a" %q]`, want), local.next(), "the log must not repeat a message")
			}
		}
	})
}

func TestAReplicaGetsABurstOfMessagesFromAMemberThatLags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, lagging)
		f, c := g.attachedFeed(t, g.leader()), g.dial(g.follower())
		const count = 3000 // several batches
		var lines []string
		for i := range count {
			lines = append(lines, fmt.Sprint("PUBLISH a ", i))
		}
		c.pipeline(lines...)
		for i := range count {
			require.Equal(t, fmt.Sprint("publish a ", i), f.next())
		}
	})
}

func TestAReplicaGetsMessagesInOrderWhenTheirPublisherChangesItsMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		f := g.attachedFeed(t, g.leader())
		members := []*conn{g.dial(0), g.dial(1), g.dial(2)}
		const count = 30
		for i := range count {
			members[i%len(members)].do(fmt.Sprint("PUBLISH a ", i))
		}
		g.stop(g.follower()) // no message waits there
		for i := range count {
			require.Equal(t, fmt.Sprint("publish a ", i), f.next())
		}
	})
}

func TestAReplicaMissesAGivenUpMessageThatArrivesLate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		f, sibling := g.attachedFeed(t, g.leader()), g.dialLeader()
		require.Equal(t, "OK", sibling.do("DISKV.FORWARDED"))
		relay := func(turn resume.Turn, payload string) {
			require.Equal(t, "0", sibling.args("DISKV.REPLICATE", string(turn.Append(nil)), "PUBLISH", "a", payload))
		}
		second := resume.Turn{Publisher: 1, Number: 2}
		second.Unanswered.Add(1)
		relay(second, "second")
		relay(resume.Turn{Publisher: 1, Number: 1}, "first")
		relay(resume.Turn{}, "without a proxy")
		require.Equal(t, []string{"publish a second", "publish a without a proxy"}, []string{f.next(), f.next()})

		require.Contains(t, g.dialLeader().do("DISKV.REPLICATE turn PUBLISH a m"), "unknown command", "only members send it")
	})
}

func TestTheNextLeaderReplicatesMessagesWithoutRepeatingAny(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding)
		survivor := g.follower()
		f, c := g.attachedFeed(t, survivor), g.dial(survivor)
		c.do("PUBLISH a before")
		require.Equal(t, "publish a before", f.next())
		g.stop(g.leader())
		c.await("OK", "SET k v")
		c.do("PUBLISH a after")
		require.Equal(t, []string{"SET k v", "publish a after"}, []string{f.next(), f.next()})
	})
}

func TestMessagesStayOutOfTheLogUnlessTheFeedWantsThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c, publisher := g.dialLeader(), g.dial(g.follower())
		logsMessage := func() bool {
			before := number(t, c.text("INFO"), "slot_applied")
			publisher.do("PUBLISH a m")
			time.Sleep(100 * time.Millisecond)
			return number(t, c.text("INFO"), "slot_applied") > before
		}
		require.False(t, logsMessage())
		g.attachedFeed(t, g.leader())
		require.True(t, logsMessage())
		require.Equal(t, "OK", c.do("CONFIG SET replicate-publish no"))
		g.AwaitEven()
		require.False(t, logsMessage())
		require.Zero(t, number(t, c.text("INFO"), "pubsub_dropped_messages"))
	})
}

func TestALowDiskDropsTheMessagesForReplicasAndCountsThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 40)
		g := steadyGroup(t, 1, func(o *server.Options) {
			o.MinFreeBytes, o.FS = leastFree, freeSpace{vfs.OS, func() (int64, error) { return free.Load(), nil }}
		})
		f, c := g.attachedFeed(t, 0), g.dialLeader()
		awaitLow := func(want bool) {
			require.Eventually(t, inproc.BackOff(func() bool { return (number(t, c.text("INFO"), "disk_low") == 1) == want }), patience, time.Millisecond)
		}
		free.Store(lowFree())
		awaitLow(true)
		require.Equal(t, "0", c.do("PUBLISH a dropped"))
		require.EqualValues(t, 1, number(t, c.text("INFO"), "pubsub_dropped_messages"))

		free.Store(1 << 40)
		awaitLow(false)
		c.do("PUBLISH a kept")
		require.Equal(t, "publish a kept", f.next())
	})
}

func TestMessagesForReplicasDrawOnTheFreeMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		f, c := g.attachedFeed(t, 0), g.dialLeader()
		large := strings.Repeat("m", 3<<20)
		for range 3 { // each one gives its memory back
			c.args("PUBLISH", "a", large)
			require.Len(t, f.next(), len("publish a ")+len(large))
			c.do("PING")
		}
		require.Zero(t, number(t, c.text("INFO"), "pubsub_dropped_messages"))

		for i := 0; c.do(fmt.Sprint("SETRANGE k", i, " 1000000 x")) == "1000001"; i++ {
			require.True(t, strings.HasPrefix(f.next(), "SET"))
		}
		time.Sleep(time.Second)
		c.args("PUBLISH", "a", large)
		require.EqualValues(t, 1, number(t, c.text("INFO"), "pubsub_dropped_messages"))
	})
}

func TestAStandbyGivesItsSubscribersAllMessagesOfItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from, g := steadyGroup(t, 1, overTCP), steadyGroup(t, 1)
		source, standby := from.dialLeader(), g.dialLeader()
		require.Equal(t, "OK", standby.do("REPLICAOF "+strings.Replace(from.nodes[0].Addr(), ":", " ", 1)))
		awaitInfo(standby, "source_state:streaming")
		subscriber := g.subscriber(0, "SUBSCRIBE news")

		source.do("PUBLISH news plain")
		source.pipeline("MULTI", "PUBLISH news transaction", "EXEC")
		require.Equal(t, `["message" "news" "plain"]`, subscriber.next())
		require.Equal(t, `["message" "news" "transaction"]`, subscriber.next())
	})
}
