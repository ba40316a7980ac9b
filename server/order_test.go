package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestMessagesHaveTheirPlaceAmongTheReplies(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		c.do("HELLO 3")
		const script = `EVAL "redis.call('PUBLISH','a','m') return 7" 0`
		for range 5 {
			require.Equal(t, `7, >subscribe "a", 7, >message "a", OK, 1, >message "a", 1, >message "a", 7, >message "a", >unsubscribe "a", 7`,
				c.exchangeAll(strings.ReplaceAll("S., SUBSCRIBE a, S., SET k v, PUBLISH a m, PUBLISH a m, S., UNSUBSCRIBE a, S.", "S.", script)))
		}
	})
}

func TestInvalidationsHaveTheirPlaceAmongTheReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		for _, member := range []int{g.leader(), g.follower()} {
			g.served(member).do("DEL a b")
			require.Equal(t, `0, 1, >invalidate ["a"], 2, 1, >invalidate ["b"], PONG`,
				g.tracked(member, "").exchangeAll("EXISTS a b, INCR a, INCR a, INCR b, PING"))
		}
	})
}

func TestEvictionPrecedesTheNextRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		for _, member := range []int{g.leader(), g.follower()} {
			g.served(member).pipeline("FLUSHALL", "CONFIG SET maxmemory 1mb maxmemory-policy volatile-lru", "SET victim v EX 1000")
			require.Equal(t, `1, 2000001, >invalidate ["victim"], 0`,
				g.tracked(member, "").exchangeAll("EXISTS victim, SETRANGE large 2000000 x, EXISTS victim"))
		}
	})
}

func TestMonitorShowsClientReplyAtItsPlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		monitor := g.dial(0)
		monitor.do("MONITOR")
		g.dial(0).exchangeAll("INCR before, CLIENT REPLY SKIP, INCR behind")
		for _, word := range []string{"before", "SKIP", "behind"} {
			require.Contains(t, monitor.next(), word)
		}
	})
}

// requireInOrder requires the next two pushes. A member waits only 200 ms for their order, so a busy machine may swap them in real time.
func requireInOrder(t *testing.T, c *conn, want ...string) {
	t.Helper()
	got := []string{c.next(), c.next()}
	if bubble.Real {
		require.ElementsMatch(t, want, got)
		return
	}
	require.Equal(t, want, got)
}

func TestMessageFollowsItsPublishersWritesAtEachMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for from := range 3 {
			for at := range 3 {
				// A member that lags would also deliver the messages of the last pair.
				key := fmt.Sprintf("k%d%d", from, at)
				first, second := "first-"+key, "second-"+key
				publisher, subscriber := g.served(from), g.tracked(at, "")
				subscriber.exchangeAll("SUBSCRIBE " + first + " " + second)
				for range 3 {
					publisher.pipeline("MULTI", "PUBLISH "+first+" m", "EXEC", "PUBLISH "+second+" m")
					requireInOrder(t, subscriber, fmt.Sprintf(">message %q", first), fmt.Sprintf(">message %q", second))

					subscriber.do("GET " + key)
					publisher.pipeline("INCR "+key, "PUBLISH "+second+" m", "INCR other")
					requireInOrder(t, subscriber, fmt.Sprintf(">invalidate [%q]", key), fmt.Sprintf(">message %q", second))
				}
				subscriber.exchangeAll("RESET")
			}
		}
	})
}

func TestMessagesWaitForWritesAgainAfterALag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, follower := g.leader(), g.follower()
		publisher, subscriber := g.served(leader), g.tracked(follower, "")
		subscriber.exchangeAll("SUBSCRIBE first second")
		link, _ := g.link(follower)
		const orderPatience = 200 * time.Millisecond
		holdLink := func() time.Duration {
			start := time.Now()
			require.Equal(t, "0", link.do("DISKV.MEMBER AFTER 1000000"))
			return time.Since(start)
		}

		resume := g.stall(leader)
		first, second := holdLink(), holdLink()
		if !bubble.Real {
			require.GreaterOrEqual(t, first, orderPatience)
			require.Less(t, second, orderPatience, "a member that lags holds up no further message")
		}
		resume()
		time.Sleep(orderPatience)

		for range 10 {
			publisher.pipeline("MULTI", "PUBLISH first m", "EXEC", "PUBLISH second m")
			requireInOrder(t, subscriber, `>message "first"`, `>message "second"`)
		}
	})
}
