package bubble

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
)

// Connect returns both ends of a new TCP connection on loopback. They close at the end of the test.
func Connect(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err = sockets.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = near.Close() })
	far, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = far.Close() })
	return near, far
}
