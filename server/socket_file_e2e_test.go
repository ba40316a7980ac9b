//go:build e2e

package server_test

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/inproc"
)

// These tests need the file of a unix socket.

func TestStaleSocketIsReplaced(t *testing.T) {
	g := newGroup(t, 1)
	l := rawListener(t, strings.TrimPrefix(g.opts[0].Listen, "unix:"))
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	require.NoError(t, l.Close())
	g.start(0)
	require.Equal(t, "PONG", g.dial(0).do("PING"))
}

func TestAddressInUseIsRefused(t *testing.T) {
	g := startGroup(t, 1)
	o := g.opts[0]
	o.Dir += "-other"
	_, err := server.Open(o)
	require.ErrorContains(t, err, "--listen: another process listens on "+o.Listen)
	o.Listen = "127.0.0.1:0"
	o.HTTP = g.nodes[0].HTTPAddr()
	_, err = server.Open(o)
	require.ErrorContains(t, err, "--http: listen tcp "+o.HTTP+": bind: address already in use: another process has it: stop that one, or give another address")
}

func TestMemberMovesToAnAddressAtWhichItAnswers(t *testing.T) {
	g := inproc.Start(t, 2, growable)
	c, second := dial(t, g.Addrs[0]), g.Addrs[1]+"b"
	require.Contains(t, c.order("MOVE 1 %s", second), "it would stop without member 1")
	require.NoError(t, os.Symlink(g.Addrs[1][len("unix:"):], second[len("unix:"):]))
	require.Contains(t, c.order("MOVE 0 %s", second), "it would stop without member 0", "another member answers there")
	require.Equal(t, "1", c.order("MOVE 1 %s", second))
	c.eventually("SET k v", "OK", true)
}
