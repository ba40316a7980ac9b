package server_test

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// Replies to clients that do not read take only a bounded part of the memory, and other
// clients are still served.
func TestClientsThatDoNotRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) {
			o.MaxMemoryBytes, o.ReplyTimeout = 64<<20, time.Hour
		})
		c := g.dial(0)
		require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 1<<20)))
		before := liveHeap()
		for range 200 {
			slow := rawConn(t, g.nodes[0].Addr())
			_, err := io.WriteString(slow, strings.Repeat("GET k\r\n", 8))
			require.NoError(t, err)
		}
		require.Equal(t, "1048576", c.do("STRLEN k"), "a small reply comes")
		require.Len(t, c.text("GET k"), 1<<20)
		require.Less(t, liveHeap()-before, int64(100<<20), "200 clients have asked for 1.6 GiB")
		require.Eventually(t, func() bool { return number(t, c.text("INFO stats"), "client_output_buffer_limit_disconnections") > 0 },
			patience, 10*time.Millisecond)
		g.awaitLog(0, "clients that do not read their replies were disconnected")
	})
}

// withoutSpool leaves a member only its memory for the commands and replies of slow clients.
func withoutSpool(o *server.Options) {
	o.FS = vfs.Hook(func(op *vfs.Op) error {
		if filepath.Base(op.Path) == ".spool" {
			return syscall.ENOSPC
		}
		return nil
	}).FS(vfs.OS)
}

// The memory for unsent replies overflows at 40 MiB.
const overflowingMemory, largeReply = 32 << 20, 6 << 20

// One entry makes a reply for each waiting consumer group, at the member of its reader.
func TestRepliesOfOnePushWaitForTheirClients(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		const readers = 13
		g := steadyGroup(t, 3, forwarding, withoutSpool, func(o *server.Options) { o.MaxMemoryBytes, o.ReplyTimeout = overflowingMemory, time.Hour })
		for _, member := range []int{g.leader(), g.follower()} {
			c := g.served(member)
			var conns []net.Conn
			for i := range readers {
				require.Equal(t, "OK", c.do(fmt.Sprintf("XGROUP CREATE s %d $ MKSTREAM", i)))
				conns = append(conns, rawConn(t, g.nodes[member].Addr()))
				_, err := fmt.Fprintf(conns[i], "XREADGROUP GROUP %d c BLOCK 0 STREAMS s >\r\n", i)
				require.NoError(t, err)
			}
			require.Eventually(t, func() bool { return number(t, c.text("INFO clients"), "blocked_clients") == readers }, patience, time.Millisecond)
			c.args("XADD", "s", "*", "f", strings.Repeat("v", largeReply))

			// Nobody reads. The last replies come into being only after the first clients have gone.
			var peak int64
			require.Eventually(t, func() bool {
				_, page := g.get(member, "/metrics")
				_, rest, _ := strings.Cut(page, "\ndiskv_unsent_reply_bytes ")
				var unsent float64
				_, err := fmt.Sscan(rest, &unsent)
				peak = max(peak, int64(unsent))
				return err == nil && number(t, c.text("INFO clients"), "blocked_clients") == 0
			}, patience, 100*time.Millisecond)
			require.Less(t, peak, int64((readers-2)*largeReply))
			g.awaitLog(member, "clients that do not read their replies were disconnected")
			require.Equal(t, "1", c.do("DEL s"))
		}
	})
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
