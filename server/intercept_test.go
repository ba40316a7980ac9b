package server_test

import (
	"io"
	"net"
	"strings"
	"sync"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// divert gives the socket of a member to the test. Open connections stay. It returns the new
// path of the member's own socket.
func (g *group) divert(i int) (l net.Listener, moved string) {
	g.t.Helper()
	path := strings.TrimPrefix(g.nodes[i].Addr(), "unix:")
	require.NoError(g.t, bubble.RenameSocket(path, path+".moved"))
	l, err := sockets.Listen("unix", path)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { _ = l.Close() })
	return l, path + ".moved"
}

// intercept passes all new connections to a member through the test. cut breaks the open ones.
func (g *group) intercept(i int) (cut func()) {
	g.t.Helper()
	return g.interceptAfter(i, nil)
}

// interceptAfter is intercept, but passes nothing until a channel is closed, if there is one.
func (g *group) interceptAfter(i int, begin <-chan struct{}) (cut func()) {
	g.t.Helper()
	l, moved := g.divert(i)
	var open sync.Map
	ended := g.t.Context().Done()
	pass := func(to, from net.Conn) {
		if begin != nil {
			select {
			case <-begin:
			case <-ended:
			}
		}
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, err := sockets.Dial("unix", moved)
			if err != nil {
				_ = in.Close()
				continue
			}
			open.Store(in, nil)
			go pass(out, in)
			go pass(in, out)
		}
	}()
	return func() {
		for c := range open.Range {
			_ = c.(net.Conn).Close()
		}
	}
}
