package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestAMemberBuildsItsGraphBesideWritesAndSearches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyGroup(t, 1).dialLeader()
		require.Equal(t, "OK", c.do("FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE UINT8 DIM 3 DISTANCE_METRIC L2"))
		built := func() bool { return strings.Contains(c.do("FT.INFO i"), "graph_backlog 0") }
		for i := 100; i < 200; i++ {
			c.do(fmt.Sprintf("HSET k%d v %d", i%70, i))
			if i%25 == 0 {
				require.Eventually(t, built, time.Minute, time.Millisecond)
			}
			found := c.args("FT.SEARCH", "i", "*=>[KNN 1 @v $p HYBRID_POLICY BATCHES]", "PARAMS", "2", "p", fmt.Sprint(i), "NOCONTENT", "DIALECT", "2")
			require.Equal(t, fmt.Sprintf(`[1 "k%d"]`, i%70), found)
		}
	})
}
