package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// These tests follow clients that do not await the confirmation of a SUBSCRIBE, such as Celery.

func TestUnreadMessagesDelayNoSubscription(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		s, c, payload := g.subscriber(0, "SUBSCRIBE old"), g.dial(0), strings.Repeat("x", 64<<10)
		const unread = 100
		for range unread {
			require.Equal(t, "1", c.args("PUBLISH", "old", payload))
		}
		require.NoError(t, s.SendRaw("SUBSCRIBE a\r\n", 0))
		c.awaitExactly("1", "PUBLISH a first")
		require.NoError(t, s.SendRaw("UNSUBSCRIBE a\r\nPSUBSCRIBE "+strings.Repeat("*", 1025)+"\r\nPING\r\nSUBSCRIBE b\r\n", 0))
		c.awaitExactly(`["a" 0 "b" 1]`, "PUBSUB NUMSUB a b")
		require.NoError(t, s.SendRaw("RESET\r\n", 0))

		for range unread {
			s.awaitPayload(payload)
		}
		for _, want := range []string{`["subscribe" "a" 2]`, `["message" "a" "first"]`, `["unsubscribe" "a" 1]`} {
			s.awaitPush(want)
		}
		require.Contains(t, string(s.message().Str), "1024 bytes at most")
		for _, want := range []string{`["pong" ""]`, `["subscribe" "b" 2]`, "RESET"} {
			s.awaitPush(want)
		}
	})
}

func TestAHeldConfirmationDelaysNoFurtherSubscription(t *testing.T) {
	if bubble.Real {
		t.Skip("it needs virtual time")
	}
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		leader := g.leader()
		s, c := g.subscriber(leader, "SUBSCRIBE old"), g.dial(leader)
		g.stop((leader + 1) % 3)
		for _, name := range []string{"a", "b"} {
			require.NoError(t, s.SendRaw("SUBSCRIBE "+name+"\r\n", 0))
			time.Sleep(20 * time.Millisecond)
		}
		require.Equal(t, "1", c.do("PUBLISH b first"))
		for _, want := range []string{`["subscribe" "a" 2]`, `["subscribe" "b" 3]`, `["message" "b" "first"]`} {
			s.awaitPush(want)
		}
	})
}

func TestALongPipelineOfSubscriptionsKeepsItsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const pairs = 20_000
		g := startGroup(t, 1)
		require.Equal(t, "OK", g.dial(0).args("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0"))
		s := g.subscriber(0, "SUBSCRIBE old")
		require.NoError(t, s.SendRaw(strings.Repeat("SUBSCRIBE a\r\nUNSUBSCRIBE a\r\n", pairs), 0))
		time.Sleep(100 * time.Millisecond)
		for range pairs {
			s.awaitPush(`["subscribe" "a" 2]`)
			s.awaitPush(`["unsubscribe" "a" 1]`)
		}
	})
}
