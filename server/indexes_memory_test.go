package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// createLargeIndex stores hashes of 16 KiB, and creates an index that has 16 copies of each.
func createLargeIndex(t *testing.T, c *conn, keys int) {
	t.Helper()
	require.Equal(t, "1", c.args("EVAL", "for i = 1, ARGV[1] do redis.call('HSET', i, 'v', ('aaaa'):rep(4096)) end return 1", "0", fmt.Sprint(keys)))
	create := "FT.CREATE i SCHEMA"
	for i := range 16 {
		create += fmt.Sprint(" v AS v", i, " VECTOR FLAT 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC L2")
	}
	require.Equal(t, "OK", c.do(create))
}

func TestAPausedIndexOutlastsRestartsAndResumesWithMoreMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.MaxMemoryBytes, o.Forward = 8<<20, true })
		createLargeIndex(t, g.dialLeader(), 30)
		for i := range 3 {
			c := g.dial(i)
			require.Contains(t, c.do("FT.SEARCH i * LIMIT 0 0"), `-OOM index "i" is paused`)
			require.EqualValues(t, 1, number(t, c.text("INFO"), "search_indexes_paused"))
			require.Less(t, number(t, c.text("INFO memory"), "used_memory"), int64(5<<20))
			require.Equal(t, "OK", c.do("SAVE"))
		}
		before, err := g.Nodes[0].Status()
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		after, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.LessOrEqual(t, after.Last, before.Last+2, "a paused scan must not fill the log")
		for i := range 3 {
			g.stop(i)
			g.Options[i].MaxMemoryBytes = 32 << 20
			g.start(i)
			g.awaitReady()
		}
		for i := range 3 {
			require.Eventually(t, func() bool {
				s, err := g.Nodes[i].Status()
				return err == nil && s.PausedIndexes == 0 && !s.StateDiffers
			}, patience, 50*time.Millisecond, "without any traffic")
			require.Equal(t, "[30]", g.dial(i).do("FT.SEARCH i * LIMIT 0 0"))
		}
	})
}

func TestAnIdleNodeResumesAScanWhenMaxmemoryRises(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 2mb"))
		createLargeIndex(t, c, 30)
		require.Contains(t, c.do("FT.SEARCH i * LIMIT 0 0"), "is paused")
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 0"))
		time.Sleep(3 * time.Second)
		require.Zero(t, number(t, c.text("INFO"), "search_indexes_paused"))
	})
}
