package bubble_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/host"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// These tests run in both tiers, and so show that the network in memory behaves like the kernel's.

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func connect(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l := listen(t)
	near, err := sockets.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = near.Close() })
	far, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = far.Close() })
	require.Equal(t, near.LocalAddr().String(), far.RemoteAddr().String())
	return near, far
}

func TestOnlyABubbleIsVirtual(t *testing.T) {
	require.False(t, sockets.Virtual())
	bubble.Test(t, func(t *testing.T) {
		inherited := make(chan bool)
		go func() { inherited <- sockets.Virtual() }()
		require.Equal(t, !bubble.Real, <-inherited)
	})
}

func TestAddressHasOneListener(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := listen(t)
		_, err := sockets.Listen("tcp", l.Addr().String())
		require.ErrorIs(t, err, syscall.EADDRINUSE)

		require.NoError(t, l.Close())
		_, err = l.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
		_, err = sockets.Dial("tcp", l.Addr().String())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestBytesArriveInOrderBeforeTheEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		near, far := connect(t)
		sent := bytes.Repeat([]byte("0123456"), 300_000)
		go func() {
			_, _ = near.Write(sent)
			_ = near.Close()
		}()
		got, err := io.ReadAll(host.SocketOf(far))
		require.NoError(t, err)
		require.True(t, bytes.Equal(sent, got))
	})
}

func TestHalfClosedSocket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		near, far := connect(t)
		socket, b := host.SocketOf(far), make([]byte, 8)
		_, err := socket.ReadNow(b)
		require.ErrorIs(t, err, syscall.EAGAIN)
		require.ErrorIs(t, socket.Peek(), syscall.EAGAIN)
		require.False(t, socket.HungUp())

		_, err = host.SocketOf(near).WriteNow([]byte("last"))
		require.NoError(t, err)
		require.NoError(t, near.(interface{ CloseWrite() error }).CloseWrite())
		socket.AwaitHangUp()
		require.True(t, socket.HungUp(), "unread bytes hide no end")
		require.NoError(t, socket.Peek())
		n, err := socket.ReadNow(b)
		require.NoError(t, err)
		require.Equal(t, "last", string(b[:n]))
		require.ErrorIs(t, socket.Peek(), io.EOF)

		_, err = far.Write([]byte("reply"))
		require.NoError(t, err)
		n, err = near.Read(b)
		require.NoError(t, err)
		require.Equal(t, "reply", string(b[:n]))
	})
}

func TestWriterWaitsForItsReader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		near, far := connect(t)
		flood := func() (err error) {
			for b := make([]byte, 1<<20); err == nil; {
				_, err = near.Write(b)
			}
			return err
		}
		require.NoError(t, near.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
		require.ErrorIs(t, flood(), os.ErrDeadlineExceeded)

		require.NoError(t, near.SetWriteDeadline(time.Time{}))
		time.AfterFunc(time.Millisecond, func() { _ = far.Close() })
		require.ErrorAs(t, flood(), new(syscall.Errno))
	})
}

func TestWaitingReadEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		near, far := connect(t)
		time.AfterFunc(time.Millisecond, func() { _ = near.SetReadDeadline(time.Now()) })
		_, err := near.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)

		time.AfterFunc(time.Millisecond, func() { _ = far.Close() })
		_, err = far.Read(make([]byte, 1))
		require.ErrorIs(t, err, net.ErrClosed)
	})
}
