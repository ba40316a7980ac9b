package bubble_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
)

func TestNoLookupReachesANameServer(t *testing.T) {
	require.NotNil(t, net.DefaultResolver.Dial)

	_, err := sockets.LookupIPAddr(t.Context(), "host-2")
	var failure *net.DNSError
	require.ErrorAs(t, err, &failure)
	require.True(t, failure.IsNotFound, "%v", err)

	addrs, err := sockets.LookupIPAddr(t.Context(), "localhost")
	require.NoError(t, err)
	require.True(t, addrs[0].IP.IsLoopback())
}
