package conn

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server/internal/mempool"
	"diskv/tests/support/bubble"
)

// untilGone blocks until the client is gone, and ends the connection.
func untilGone(c *Conn) {
	gone := make(chan struct{})
	stop := c.In.WatchEnd(func() { close(gone) })
	<-gone
	stop()
	c.Quit()
}

func TestInputBehindAWaitKeepsItsOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		watching, sent := make(chan struct{}), make(chan struct{})
		p := connect(t, func(c *Conn) {
			defer c.In.WatchEnd(func() {})()
			close(watching)
			<-sent
		})
		p.send("call\r\n")
		<-watching
		for i := range 2000 {
			p.send(fmt.Sprintf("%0500d\r\n", i))
		}
		close(sent)
		require.Equal(t, "call", p.next())
		for i := range 2000 {
			require.Equal(t, fmt.Sprintf("%0500d", i), p.next())
		}
		require.False(t, p.conn.Gone())
	})
}

func TestThrottledClientKeepsItsConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var ahead int64
		p := connect(t, func(c *Conn) {
			defer c.In.WatchEndOrThrottle(func() {})()
			time.Sleep(time.Second)
			ahead = c.In.ahead.size()
		})
		line := "word " + strings.Repeat("x", 8000) + "\r\n"
		lines := testAccount / len(line)
		p.send("call\r\n" + strings.Repeat(line, lines))
		require.Equal(t, "call", p.next())
		for range lines {
			require.Equal(t, "word", p.next())
		}
		require.InDelta(t, testAccount/2, ahead, maxAhead)
		require.False(t, p.conn.Gone())
	})
}

func TestPipelineBehindAWaitOutlastsALackOfMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		watching, sent := make(chan struct{}), make(chan struct{})
		p := connect(t, func(c *Conn) {
			c.pool.Memory.Add(mempool.Backlog, testAccount)
			defer c.pool.Memory.Add(mempool.Backlog, -testAccount)
			defer c.In.WatchEnd(func() {})()
			close(watching)
			<-sent
			for c.In.ahead.size() < 50*40_000 && !c.Closed() {
				time.Sleep(time.Millisecond)
			}
		})
		p.send("call\r\n")
		<-watching
		word := strings.Repeat("x", 40_000)
		p.send(strings.Repeat(word+"\r\n", 50))
		close(sent)
		require.Equal(t, "call", p.next())
		for range 50 {
			require.Equal(t, word, p.next())
		}
	})
}

func TestInputBehindAWaitIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, limit := range []int64{1 << 20, 1 << 30} {
			p := connect(t, untilGone)
			pool := p.conn.pool
			pool.Settings.QueryBuffer.Store(limit)
			pool.spool.fs = &fixedDisk{FS: pool.spool.fs, spool: &pool.spool} // full
			p.send("call\r\n")
			_, _ = p.socket.Write(make([]byte, testAccount))
			<-p.conn.Released()
			require.InDelta(t, min(limit, testAccount/2), p.conn.bytesIn.Load(), 3*maxAhead)
			require.EqualValues(t, 1, pool.Traffic.OversizedInputs.Load()+pool.Traffic.Evicted.Load())
		}
	})
}
