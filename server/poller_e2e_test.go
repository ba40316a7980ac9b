//go:build e2e

package server_test

import (
	"bytes"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
)

func TestUrgentDataDoesNotBlock(t *testing.T) {
	g := startGroup(t, 1, overTCP)
	c := polledConn(t, g.nodes[0].Addr())
	_, err := io.WriteString(c, "SET k v\r\n")
	require.NoError(t, err)
	requireReplies(t, c, "+OK\r\n")
	for range 20 {
		raw, err := c.(syscall.Conn).SyscallConn()
		require.NoError(t, err)
		var failed error
		require.NoError(t, raw.Control(func(fd uintptr) {
			// The urgent byte is not part of the stream, but the bytes before and after
			// it are.
			failed = syscall.Sendto(int(fd), []byte("GET k\r\n!"), syscall.MSG_OOB, nil)
			if failed == nil {
				_, failed = syscall.Write(int(fd), []byte("GET k\r\n"))
			}
		}))
		require.NoError(t, failed)
		requireReplies(t, c, "$1\r\nv\r\n$1\r\nv\r\n")
	}
}

// A poller serves ordinary clients, and gives back every client whose command may block.
func TestBlockedClientsLeaveTheirPoller(t *testing.T) {
	g := startGroup(t, 1, overTCP)
	awaitPolled := func(n int) {
		stacks := make([]byte, 4<<20)
		require.Eventually(t, func() bool {
			return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("(*polling).handOver(")) == n
		}, patience, time.Millisecond)
	}
	var conns []net.Conn
	for range 1 + runtime.GOMAXPROCS(0) { // at least one for each poller
		conns = append(conns, polledConn(t, g.nodes[0].Addr()))
	}
	awaitPolled(len(conns))
	for _, c := range conns[1:] {
		_, err := io.WriteString(c, "SET k v\r\nWAIT 1 0\r\n")
		require.NoError(t, err)
		requireReplies(t, c, "+OK\r\n")
	}
	_, err := io.WriteString(conns[0], "GET k\r\nDEL k\r\nGET k\r\n")
	require.NoError(t, err)
	requireReplies(t, conns[0], "$1\r\nv\r\n:1\r\n$-1\r\n")
	awaitPolled(1)
}

// One client sends refused commands without end, and never has to read replies. Other
// clients must still get their turn.
func TestFloodOfRefusedCommands(t *testing.T) {
	bothSockets(t, func(t *testing.T, change func(*server.Options)) {
		t.Helper()
		g := startGroup(t, 1, change)
		flooding := polledConn(t, g.nodes[0].Addr())
		require.NoError(t, flooding.SetDeadline(time.Time{})) // the flood must outlast the other clients
		_, err := io.WriteString(flooding, "CLIENT REPLY OFF\r\n")
		require.NoError(t, err)
		var others []*conn // no longer new
		for range 20 {
			others = append(others, g.dial(0))
			require.Equal(t, "OK", others[len(others)-1].do("SET k v"))
		}
		var sending sync.WaitGroup
		sending.Go(func() {
			for flood := []byte(strings.Repeat("X\r\n", 100000)); err == nil; {
				_, err = flooding.Write(flood)
			}
		})
		for range 3 {
			for _, c := range others {
				require.Equal(t, "OK", c.do("SET k v"))
			}
		}
		require.NoError(t, flooding.Close())
		sending.Wait()
	})
}

// A poller parses commands in its read buffer. WATCH keeps its key while later reads refill that buffer.
func TestArgumentsOutliveThePollersBuffer(t *testing.T) {
	g := startGroup(t, 1, overTCP)
	c := polledConn(t, g.nodes[0].Addr())
	for _, step := range [][2]string{
		{"WATCH watched", "+OK"}, {"SET watched changed", "+OK"}, {"MULTI", "+OK"}, {"SET overwrites_the_buffer 1", "+QUEUED"}, {"EXEC", "*-1"},
	} {
		_, err := c.Write(resp.AppendCommand(nil, bytes.Fields([]byte(step[0]))...))
		require.NoError(t, err)
		requireReplies(t, c, step[1]+"\r\n")
	}
}
