//go:build !e2e

package server_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func leastMemory(o *server.Options) { o.MaxMemoryBytes = 128 << 20 }

func TestOneThreadMayKeepManyLargeTransactionsOpen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, value := startGroup(t, 1, leastMemory), strings.Repeat("v", 3<<20)
		var open []*conn
		for i := range 20 {
			c := g.dial(0)
			open = append(open, c)
			require.Equal(t, "OK", c.do("MULTI"))
			require.Equal(t, "QUEUED", c.do(fmt.Sprint("RPUSH order ", i)))
			require.Equal(t, "QUEUED", c.args("SET", "k", value))
		}
		for i, end := range []string{"DISCARD", "RESET", "QUIT"} {
			open[i].do(end)
		}
		for i, c := range slices.Backward(open[3:]) {
			require.Equal(t, "QUEUED", c.do("STRLEN k"))
			require.Equal(t, fmt.Sprintf("[%d OK %d]", 17-i, len(value)), c.do("EXEC"))
		}
	})
}

func TestASpooledTransactionKeepsItsHandlersAndDatabases(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, value := startGroup(t, 1, leastMemory), strings.Repeat("v", 3<<20)
		c, monitor := g.dial(0), g.dial(0)
		require.Equal(t, "OK", monitor.do("MONITOR"))
		c.pipeline("WATCH other", "MULTI", "PING first", "SELECT 2", "SET short v")
		c.args("SET", "a", value)
		c.args("SET", "b", value)
		c.do("PING last")
		require.Equal(t, `["first" OK OK OK OK "last"]`, c.do("EXEC"))
		require.Equal(t, "3", c.do("DBSIZE"))
		for shown := ""; !strings.Contains(shown, `"short"`); {
			shown = monitor.next()
			require.Equal(t, strings.Contains(shown, `"short"`), strings.Contains(shown, "[2 ") && strings.Contains(shown, `"SET"`), shown)
		}
	})
}

func TestGroupsThatForwardLargeWritesToEachOtherBothGoOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding, smallMemory)
		a, b, keyOfA, keyOfB := c.groups[0], c.groups[1], c.keyOf(1), c.keyOf(2)
		value := strings.Repeat("v", 1<<20)
		var sending sync.WaitGroup
		for range 15 {
			for c, key := range map[*conn]string{a.dial(0): keyOfB, b.dial(0): keyOfA} {
				sending.Go(func() {
					v, err := c.Do("SET", key, value)
					if assert.NoError(t, err) {
						assert.Equal(t, "OK", string(v.Str))
					}
				})
			}
		}
		sending.Wait()
	})
}

func TestAGroupThatIsDownDelaysNoLargeWriteToAnother(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding, leastMemory)
		g, own, other, value := c.groups[0], c.keyOf(1), c.keyOf(2), strings.Repeat("v", 2<<20)
		for i := range c.groups[1].nodes {
			c.groups[1].stop(i)
		}
		for range 4 {
			require.NoError(t, g.dial(0).Send("SET", other, value))
		}
		begun := time.Now()
		require.Equal(t, "OK", g.dial(0).args("SET", own, value))
		require.Less(t, time.Since(begun), 2*time.Second)
	})
}
