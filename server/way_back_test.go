package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/backlog"
	"diskv/internal/switchover"
	"diskv/tests/bubble"
)

const asRedis = "REPLCONF listening-port 6379 capa psync2"

func TestEachMemberReportsAClosedWayBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		end := backlog.Position{ID: backlog.ID{7}, Offset: 1000}
		source, _ := answering(t, func(line string) string { return answerAsSource(line, end, "") })
		g := steadyGroup(t, 3)
		at := g.follower()
		c, other := g.dial(at), g.dialLeader()
		edit := func(e switchover.Edit) { require.Equal(t, "OK", c.args("DISKV.MIGRATE", string(e.Append(nil)))) }
		c.eventually("DISKV.MIGRATE", "\\x00", true)
		edit(switchover.Edit{Phase: switchover.Following, Source: source})
		awaitInfo(c, "source_state:streaming")
		edit(switchover.Edit{Version: 1, Phase: switchover.Switching, Source: source})
		edit(switchover.Edit{Version: 2, Phase: switchover.Switched, At: end})
		old := g.dialFeed(t, at, asRedis)
		old.fullCopy()

		require.Equal(t, "OK", other.do("JSON.SET the-key $ 1"))
		old.rest()
		require.Regexp(t, "way_back_closed:.*the-key", c.do("INFO replication"))
		again := g.dialFeed(t, at, asRedis)
		require.Regexp(t, "^-NOMASTERLINK .*the-key", again.continueFrom(old))
		time.Sleep(15 * time.Second)
		awaitInfo(other, "way_back_closed:the old primary "+source+" has no link")

		other.do("DEL the-key")
		again = g.dialFeed(t, at, asRedis)
		require.Contains(t, again.ask("SYNC"), "would have no offset")
		again.fullCopy()
		require.NotContains(t, c.do("INFO replication"), "way_back_closed")
		require.Eventually(t, func() bool { return !strings.Contains(other.do("INFO replication"), "way_back_closed") }, time.Minute, time.Second)
	})
}

func TestARedis8ThatRefusesTheGuessedCopyGetsTheRemedy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const asRedis8 = asRedis + " capa rdb-channel-repl"
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		c.do("XADD s 1-1 f " + strings.Repeat("x", 16378))
		g.dialFeed(t, 0, asRedis8).fullCopy()
		require.Regexp(t, "^-NOMASTERLINK .*rdb-dialect", g.dialFeed(t, 0, asRedis8).ask("PSYNC ? -1"))
		require.Equal(t, "OK", c.do("CONFIG SET rdb-dialect redis-8.6"))
		g.dialFeed(t, 0, asRedis8).fullCopy()
	})
}
