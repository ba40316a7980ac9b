package server_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/collector"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// fullHeap is a gauge whose heap passes its limit on the test's order, and grows from then on.
type fullHeap struct {
	full        atomic.Bool
	collections uint64
}

func (h *fullHeap) Collect() {}

func (h *fullHeap) Usage() collector.Usage {
	if h.full.Load() {
		h.collections++
	}
	return collector.Usage{Collections: h.collections, Live: int64(h.collections) << 30}
}

func TestAFullHeapEndsAllWhoKeepOldValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		heap := new(fullHeap)
		g := startGroup(t, 1, func(o *server.Options) { o.Gauge, o.MaxMemoryBytes = heap, 1<<30 })
		c, backup := g.dial(0), g.dial(0)
		stalled := func(command string) net.Conn {
			conn := rawConn(t, g.nodes[0].Addr())
			_, err := io.WriteString(conn, command+"\r\n")
			require.NoError(t, err)
			_, err = io.CopyN(io.Discard, conn, 1)
			require.NoError(t, err)
			return conn
		}
		require.Equal(t, "OK", c.do("CONFIG SET repl-backlog-size 1mb"))
		lagging := stalled("PSYNC ? -1")
		for i := range 24 { // more than the sockets hold
			require.Equal(t, "OK", c.args("SET", fmt.Sprint(i), string(make([]byte, bigBytes))))
		}
		current := g.dialFeed(t, 0)
		current.fullCopy()
		copying, reading := stalled("PSYNC ? -1"), stalled("MGET 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23")
		require.Contains(t, backup.do("DISKV.BACKUP BEGIN"), ".snap")

		heap.full.Store(true)
		g.awaitLog(0, "a backup was ended")
		require.Contains(t, backup.do("DISKV.BACKUP READ"), "raise --max-memory")
		for _, conn := range []net.Conn{lagging, copying, reading} {
			require.NoError(t, conn.SetDeadline(time.Now().Add(patience))) // the writes may have used up the first one
			_, err := io.Copy(io.Discard, conn)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		}
		require.Eventually(t, inproc.BackOff(func() bool { return number(t, c.text("INFO replication"), "feed_replicas") == 1 }), patience, time.Millisecond,
			"a replica that keeps up holds nothing")
	})
}
