package server_test

import (
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
)

// Replies to clients that do not read take only a bounded part of the memory, and other
// clients are still served.
func TestClientsThatDoNotRead(t *testing.T) {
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
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
