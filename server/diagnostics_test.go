package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestSubscriberWithMessagesIsNotIdle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, subscriber := g.dial(0), g.subscriber(0, "SUBSCRIBE news")
		c.eventually("CLIENT LIST IDLE 2", "sub=1", true)
		c.do("PUBLISH news hello")
		subscriber.message()
		require.Equal(t, "0", c.do("CLIENT KILL IDLE 2 TYPE pubsub"))
	})
}

func TestWaitIsNoSlowCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("CONFIG SET slowlog-log-slower-than 400000", "SLOWLOG RESET", "WAIT 1 500", "CLIENT PAUSE 500", "GET k")
		require.Equal(t, "[]", c.do("SLOWLOG GET"))
	})
}

func TestGroupCountsEachClientOnce(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		bubble.Run(t, name, func(t *testing.T) {
			g := steadyGroup(t, 2, path)
			leader, follower := g.dial(g.leader()), g.dial(g.follower())
			follower.do("WAIT 2 10")
			require.NoError(t, g.dial(g.follower()).Send("BLPOP", "jobs", "0"))
			follower.awaitBlockedClients(1)
			info := leader.text("INFO clients")
			require.Zero(t, number(t, info, "blocked_clients"))
			require.EqualValues(t, 1, number(t, info, "connected_clients"))
		})
	}
}

func TestMonitorShowsOnlyWhatClientsHaveExecuted(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c, monitor := g.dial(member), g.dial(member)
		require.Equal(t, "OK", monitor.do("MONITOR"))
		c.pipeline("WATCH k", "SET k v", "MULTI", "INCR aborted", "EXEC", "WAIT 2 50", "CONFIG SET maxmemory 1", "INCR refused", "ECHO end")
		var names []string
		for !slices.Contains(names, "ECHO") {
			names = append(names, strings.Split(string(monitor.message().Str), `"`)[1])
		}
		require.Equal(t, "WATCH SET MULTI EXEC WAIT ECHO", strings.Join(names, " "))
	})
}
