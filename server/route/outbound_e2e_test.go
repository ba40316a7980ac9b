//go:build e2e && linux

package route

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A filter drops all packets of a connection, before a command or while its reply is due.
func TestLinkThatLosesAllPacketsFails(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer listener.Close()
	o := newOutbound(1 << 10)
	o.deafness = time.Second
	for _, unacknowledged := range []string{"PING\r\n", ""} {
		ours, err := o.dial(t.Context(), listener.Addr().String())
		require.NoError(t, err)
		theirs, err := listener.AcceptTCP()
		require.NoError(t, err)
		t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
		raw, err := theirs.SyscallConn()
		require.NoError(t, err)
		dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		require.NoError(t, raw.Control(func(fd uintptr) {
			require.NoError(t, unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll))
		}))
		require.NoError(t, ours.SetDeadline(time.Now().Add(time.Minute)))
		if _, err = ours.Write([]byte(unacknowledged)); err == nil {
			_, err = ours.Read(make([]byte, 1))
		}
		require.ErrorIs(t, err, unix.ETIMEDOUT)
	}
}
