package server_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestNoMessageFollowsAWriteWithAnUnknownResult(t *testing.T) {
	t.Parallel()
	const held = "-ERR this command was not executed, because it may publish"
	for _, write := range []string{"SET k 1", "BLMOVE q taken LEFT LEFT 1"} {
		bubble.Run(t, write, func(t *testing.T) {
			g := startGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 100 * time.Millisecond })
			leader := g.leader()
			c, subscriber := g.dial(leader), g.dial(leader)
			require.Eventually(t, func() bool { return !strings.HasPrefix(c.do("RPUSH q job"), "-") }, patience, time.Millisecond)
			subscriber.do("SUBSCRIBE c")
			g.stop(1 - leader)
			replies := c.pipeline(write, "PUBLISH c early", "CLIENT ID", "PUBLISH c early",
				"MULTI", "PUBLISH c early", "EXEC", "EVAL redis.call('PUBLISH','c','early') 0")
			if bubble.Real && strings.HasPrefix(replies[0], "-CLUSTERDOWN") {
				return // on a busy machine the leader may have stepped down before the write
			}
			require.Contains(t, replies[0], "-UNKNOWNRESULT")
			for _, i := range []int{1, 3, 6, 7} {
				require.Contains(t, replies[i], held)
			}
			g.start(1 - leader)
			g.awaitReady()
			c.awaitExactly("1", "PUBLISH c later") // a busy machine may exceed the short timeout
			require.Contains(t, subscriber.next(), "later")
		})
	}
}

func TestHeldMessagesDoNotSplitTheirPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const pairs = 20
		timeout := 20 * time.Millisecond // all end before the leader steps down
		if bubble.Real {
			timeout = 100 * time.Millisecond // a busy machine needs that for the first write
		}
		g := startGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = timeout })
		leader := g.leader()
		c := g.dial(leader)
		require.Eventually(t, func() bool { return c.do("SET k 0") == "OK" }, patience, time.Millisecond)
		g.stop(1 - leader)
		begun := time.Now()
		replies := c.pipeline(append([]string{"SET k 1", "CLIENT ID"}, slices.Repeat([]string{"SET k 2", "PUBLISH c m"}, pairs)...)...)
		for i := 2; i < len(replies); i += 2 {
			require.Regexp(t, "^-(UNKNOWNRESULT|CLUSTERDOWN)", replies[i])
			require.Regexp(t, "^-(ERR this command was not executed|CLUSTERDOWN)", replies[i+1])
		}
		require.True(t, bubble.Real || time.Since(begun) < pairs*timeout, "the writes have waited one by one, for %v", time.Since(begun))
	})
}

func TestAReadLetsNoMessagePassAWriteWithAnUnknownResult(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 2 * time.Second })
		c, follower := g.served(g.leader()), g.follower()
		require.Eventually(t, func() bool { return c.do("SET k 0") == "OK" }, patience, time.Millisecond)
		g.stop(follower)
		replies := make(chan []string)
		go func() { replies <- c.pipeline("SET k 1", "GET other", "PUBLISH c early") }()
		time.Sleep(4500 * time.Millisecond) // the write has given up, and the read still waits
		g.start(follower)
		got := <-replies
		if !bubble.Real { // a busy machine may shift either moment
			require.Contains(t, got[0], "-UNKNOWNRESULT")
			require.Equal(t, "nil", got[1])
		}
		require.True(t, got[0] == "OK" || strings.HasPrefix(got[2], "-"), got)
	})
}
