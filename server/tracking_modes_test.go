package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestBroadcastTracking(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		writer := g.tracked(g.leader(), "BCAST NOLOOP")
		c := g.tracked(g.follower(), "BCAST PREFIX a: PREFIX bcd:")
		for _, key := range []string{"a:1", "a", "bc:1", "bcd:"} {
			require.Equal(t, "OK", writer.do("SET "+key+" v"))
		}
		c.awaitPush(`>invalidate ["a:1"]`)
		c.awaitPush(`>invalidate ["bcd:"]`)
		require.Equal(t, "OK", g.dial(g.leader()).do("SET x v"))
		writer.awaitPush(`>invalidate ["x"]`)
		require.Equal(t, "OK", writer.do("FLUSHALL"))
		c.awaitPush(`>invalidate nil`)
	})
}

func TestRedirectedInvalidations(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		target := g.dial(0)
		target.do("HELLO 3")
		id := target.do("CLIENT ID")
		for range 5 {
			target.do("GET x") // a poller takes the connection
		}
		c := g.tracked(0, "REDIRECT "+id)
		require.Equal(t, id, c.do("CLIENT GETREDIR"))
		c.pipeline("GET k", "SET k v")
		target.awaitPush(`>invalidate ["k"]`)
		require.Equal(t, "OK", target.do("QUIT"))
		c.pipeline("GET k", "SET k v")
		c.awaitPush(">tracking-redir-broken " + id)
		require.Contains(t, c.do("CLIENT TRACKINGINFO"), "broken_redirect")
	})
}

func TestReadsOfScriptsAreTracked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, other := g.tracked(0, ""), g.dial(0)
		other.do("FLUSHALL")
		c.awaitPush(">invalidate nil")
		for _, eval := range []string{"EVAL", "EVAL_RO"} {
			require.Equal(t, "1", c.do(eval+" return(1) 1 unread"))
			require.Equal(t, "nil", c.do(eval+" redis.call('get','read') 1 declared"))
			other.pipeline("SET unread v", "SET declared v", "SET read v")
			c.awaitPush(`>invalidate ["read"]`)
		}
	})
}

func TestTransactionInvalidatesOnlyItsEarlierReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).tracked(0, "")
		c.pipeline("MULTI", "GET early", "MSET late 1 early 1", "GET late", "EXEC")
		c.awaitPush(`>invalidate ["early"]`)
		require.Equal(t, "1", c.do("DEL late"))
		c.awaitPush(`>invalidate ["late"]`)
	})
}
