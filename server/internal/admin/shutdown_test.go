package admin

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocalMeansLoopbackOrUnixSocket(t *testing.T) {
	for remote, local := range map[net.Addr]bool{
		&net.UnixAddr{}: true, &net.TCPAddr{IP: net.IPv6loopback}: true, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}: false,
	} {
		require.Equal(t, local, enabledFor("local", remote))
		require.True(t, enabledFor("yes", remote))
		require.False(t, enabledFor("no", remote))
	}
}
