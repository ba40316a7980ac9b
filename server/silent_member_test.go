package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/bubble"
)

func TestASilentMemberDelaysCommandsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const wait = time.Second // for the answer of another member
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 10 * wait })
		silent, c := g.follower(), g.dial(g.leader())
		g.subscriber(silent, "SUBSCRIBE a")
		thawed := make(chan struct{})
		g.interceptAfter(silent, thawed)

		require.Equal(t, "0", c.do("PUBSUB NUMPAT"))
		questions := []string{"PUBSUB NUMSUB a", "PUBSUB CHANNELS", "PUBSUB SHARDNUMSUB a", "CLIENT LIST", "CLIENT KILL ID 999999", "CLIENT UNPAUSE", "PUBLISH b hello"}
		for _, question := range questions {
			fastest := patience
			for i := 0; i < 5 && (bubble.Real || i == 0); i++ { // a busy machine needs several tries
				begun := time.Now()
				require.False(t, strings.HasPrefix(c.do(question), "-"), question)
				fastest = min(fastest, time.Since(begun))
			}
			require.Less(t, fastest, wait, question)
			if !bubble.Real {
				time.Sleep(6 * wait) // nor does it delay them later
			}
		}

		close(thawed)
		require.Eventually(t, func() bool { return c.do("PUBLISH a hello") == "1" }, patience, 10*time.Millisecond)
		require.Eventually(t, func() bool { return strings.Contains(c.do("PUBSUB CHANNELS"), "a") }, patience, 10*time.Millisecond)
	})
}

func TestSentinelClientsWaitForAnElection(t *testing.T) {
	t.Parallel()
	for _, question := range []string{"GET-MASTER-ADDR-BY-NAME mymaster", "MASTER mymaster", "MASTERS"} {
		bubble.Test(t, func(t *testing.T) {
			g := startGroup(t, 3)
			old := g.leader()
			asked := (old + 1) % 3
			c, limit := g.dial(asked), 4*g.opts[asked].Replica.ElectionTimeout
			var known time.Time // when the member last had a leader
			// ask returns an empty reply for a refusal, which may come only after the limit.
			ask := func() string {
				begun, reply := time.Now(), c.do("SENTINEL "+question)
				if strings.Contains(reply, "IDONTKNOW") || strings.Contains(reply, "s_down") {
					require.GreaterOrEqual(t, time.Since(known), limit, reply)
					return ""
				}
				known = begun
				return reply
			}
			await := func(holds func(reply string) bool) {
				for end := time.Now().Add(patience); !holds(ask()); time.Sleep(time.Millisecond) {
					require.True(t, time.Now().Before(end), question)
				}
			}
			await(func(reply string) bool { return reply != "" })
			g.stop(old)
			await(func(reply string) bool { return reply != "" && !strings.Contains(reply, g.opts[old].Listen) })
			g.stop((old + 2) % 3)
			await(func(reply string) bool { return reply == "" })
			begun := time.Now()
			if ask() == "" && !bubble.Real {
				require.Less(t, time.Since(begun), limit/4, "clients go on to the next member at once")
			}
		})
	}
}
