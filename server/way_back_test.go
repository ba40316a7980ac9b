package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/switchover"
	"diskv/tests/support/bubble"
)

const asRedis = "REPLCONF listening-port 6379 capa psync2"

// switchOver moves from an empty Redis through a member, and returns the address of that Redis.
func (g *group) switchOver(t *testing.T, member int) string {
	t.Helper()
	end := backlog.Position{ID: backlog.ID{7}, Offset: 1000}
	source, _ := answering(t, func(line string) string { return answerAsSource(line, end, "") })
	c := g.dial(member)
	edit := func(e switchover.Edit) { require.Equal(t, "OK", c.args("DISKV.MIGRATE", string(e.Append(nil)))) }
	c.eventually("DISKV.MIGRATE", "\\x00", true)
	edit(switchover.Edit{Phase: switchover.Following, Source: source})
	awaitInfo(c, "source_state:streaming")
	edit(switchover.Edit{Version: 1, Phase: switchover.Switching, Source: source})
	edit(switchover.Edit{Version: 2, Phase: switchover.Switched, At: end})
	return source
}

// acknowledge lets replicas send their offsets for some seconds.
func acknowledge(seconds int, replicas ...*feedConn) {
	for range seconds {
		for _, f := range replicas {
			require.NoError(f.t, f.conn.SetDeadline(time.Now().Add(patience)))
			f.send(fmt.Sprint("REPLCONF ACK ", f.offset))
		}
		time.Sleep(time.Second)
	}
}

func TestEachMemberReportsAClosedWayBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		at := g.follower()
		c, other := g.dial(at), g.dialLeader()
		source := g.switchOver(t, at)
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
		require.Contains(t, c.do("INFO replication"), "has not loaded its full copy")
		acknowledge(1, again)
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
		time.Sleep(time.Second)
		require.Regexp(t, "^-NOMASTERLINK .*rdb-dialect", g.dialFeed(t, 0, asRedis8).ask("PSYNC ? -1"))
		require.Equal(t, "OK", c.do("CONFIG SET rdb-dialect redis-8.6"))
		g.dialFeed(t, 0, asRedis8).fullCopy()
	})
}

func TestASecondReplicaDoesNotHideASilentOldPrimary(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		host, port, _ := strings.Cut(g.switchOver(t, 0), ":")
		old, second := g.dialFeed(t, 0, "REPLCONF ip-address "+host+" listening-port "+port), g.dialFeed(t, 0, asRedis)
		old.fullCopy()
		second.fullCopy()
		acknowledge(20, old, second)
		require.NotContains(t, g.dial(0).do("INFO replication"), "way_back_closed")
		acknowledge(31, second)
		require.Contains(t, g.dial(0).do("INFO replication"), "way_back_closed:the old primary")
	})
}

func TestASwitchedGroupGetsNoFurtherDatabases(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		g.switchOver(t, 0)
		c := g.dial(0)
		require.Equal(t, "OK", c.do("SELECT 9"))
		require.NotContains(t, g.dial(0).do("DISKV.OPTION databases 4"), "ERR")
		require.Contains(t, g.dial(0).do("DISKV.OPTION databases 16"), "migrate finish")
		require.Contains(t, c.do("SET k v"), "ERR")
	})
}

func TestAReplicaThatMayBeRedis88GetsThatFormFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		g.switchOver(t, 0)
		c := g.dialLeader()
		c.do("XADD s 1-1 f " + strings.Repeat("x", 16378))
		for dialect, earlier := range map[string]string{"auto": "REDIS0009", "redis-8.6": "REDIS0013"} {
			require.Equal(t, "OK", c.do("CONFIG SET rdb-dialect "+dialect))
			require.Equal(t, "REDIS0014 0/s", g.dialFeed(t, 0, asRedis).fullCopy())
			time.Sleep(time.Second)
			again := g.dialFeed(t, 0, asRedis)
			require.Equal(t, earlier+" 0/s", again.fullCopy())
			acknowledge(1, again)
		}
	})
}
