package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func fillOrders(t *testing.T, c *conn) {
	t.Helper()
	require.Equal(t, "OK", c.do("FT.CREATE i PREFIX 1 o: SCHEMA t TAG"))
	require.Equal(t, "1", c.args("EVAL", "for i = 1, 1000 do redis.call('HSET', 'o:' .. i, 't', 'a', 'u', 'b') end return 1", "0"))
}

func TestADropAnswersWhenItsKeysAreGone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.Forward = true })
		for _, c := range []*conn{g.dialLeader(), g.dial(g.follower())} {
			fillOrders(t, c)
			require.Equal(t, []string{"1", "OK", "1", "1", "1"}, c.pipeline("HSET o:last t a", "FT.DROPINDEX i DD", "HSET o:1 t b", "HLEN o:1", "DBSIZE"))
		}
	})
}

func TestADropNeedsThePermissionForAllItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dialLeader()
		fillOrders(t, c)
		c.pipeline("ACL SETUSER some on >p +@all ~o:1*", "ACL SETUSER all on >p +@all ~o:*", "AUTH some p")
		require.Contains(t, c.do("FT.DROP i"), "-NOPERM the index has keys")
		require.Equal(t, []string{"OK", "1000", "OK", "0"}, c.pipeline("AUTH all p", "DBSIZE", "FT.DROP i", "DBSIZE"))
	})
}

func TestAnIdleLeaderTakesOneStepAfterTheOther(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dialLeader()
		fillOrders(t, c)
		require.Equal(t, "OK", c.do("FT.ALTER i SCHEMA ADD u TAG"))
		require.Eventually(t, inproc.BackOff(func() bool {
			return number(t, c.text("INFO search"), "search_number_of_active_indexes_indexing") == 0
		}), patience, time.Millisecond)
		_, metrics := g.get(0, "/metrics")
		require.Contains(t, metrics, `diskv_search_index_documents{db="0",index="i"} 1000`)
	})
}
