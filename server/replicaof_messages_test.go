package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/bubble"
)

func TestAStandbyNamesItsSubscribersAndGivesThemTheLoggedMessages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const finding = `"kind":"misses_messages"`
		from := steadyGroup(t, 1, overTCP)
		g := steadyGroup(t, 1, func(o *server.Options) { o.HTTP = "127.0.0.1:0" })
		source, standby := from.dialLeader(), g.dialLeader()
		require.Equal(t, "OK", standby.do("REPLICAOF "+strings.Replace(from.nodes[0].Addr(), ":", " ", 1)))
		awaitInfo(standby, "source_state:streaming")
		awaitInfo(standby, "source_is_diskv:1")
		_, page := g.get(0, "/cluster.json")
		require.NotContains(t, page, finding)

		subscriber := g.dialLeader()
		subscriber.do("SUBSCRIBE news")
		awaitPage(t, nil, "http://"+g.nodes[0].HTTPAddr()+"/cluster.json", finding)

		source.pipeline("MULTI", "PUBLISH news transaction", "EXEC")
		require.Equal(t, `["message" "news" "transaction"]`, subscriber.next())
		source.args("EVAL", "redis.call('PUBLISH', 'news', 'script')", "0")
		require.Equal(t, `["message" "news" "script"]`, subscriber.next())
	})
}
