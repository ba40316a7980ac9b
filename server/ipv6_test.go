package server_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

// onHost puts the members of a group on free TCP ports of one host.
func onHost(t *testing.T, host string, size int) func(*server.Options) {
	t.Helper()
	addrs, err := process.FreePorts(size)
	require.NoError(t, err)
	for i := range addrs {
		addrs[i] = net.JoinHostPort(host, portOf(addrs[i]))
	}
	return func(o *server.Options) { o.Listen, o.Peers = addrs[o.Index], addrs }
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

func TestIPv6AddressesHaveTheFormOfRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const host = "::ffff:127.0.0.1" // works on a machine without IPv6
		g := steadyGroup(t, 2, onHost(t, host, 2))
		leader, c := g.opts[g.leader()].Listen, g.dial(g.follower())
		bare := "-MOVED 7629 " + host + ":" + portOf(leader)
		require.Equal(t, bare, c.do("GET k"))
		require.Equal(t, bare, c.do("BLPOP k 0"))
		require.Equal(t, bare, c.do("WATCH k"))
		require.Equal(t, bare, c.do("GET k"), "WATCH is no command of diskv, although it becomes one")

		// Our own programs get brackets.
		for _, first := range []string{"DISKV.FORWARDED", "DISKV.ROUTES", "DISKV.SESSION"} {
			old := g.dial(g.follower())
			old.do(first)
			require.Equal(t, "-MOVED 7629 "+leader, old.do("GET k"), first)
		}
	})
}
