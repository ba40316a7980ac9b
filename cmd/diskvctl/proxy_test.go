package main

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
)

// startProxy returns a second address of a member on a unix socket. It answers only after a delay,
// and edits the replies.
func startProxy(t *testing.T, member string, delay time.Duration, edit *strings.Replacer) string {
	t.Helper()
	socket := strings.TrimPrefix(member, "unix:")
	proxy, err := sockets.Listen("unix", socket+"-proxy")
	require.NoError(t, err)
	serveProxy(t, proxy, socket, delay, edit)
	return member + "-proxy"
}

// serveProxy connects the clients of a listener to a unix socket, until the test ends.
func serveProxy(t *testing.T, proxy net.Listener, socket string, delay time.Duration, edit *strings.Replacer) {
	t.Helper()
	var relaying sync.WaitGroup
	t.Cleanup(func() {
		_ = proxy.Close()
		relaying.Wait()
	})
	relaying.Go(func() {
		<-time.After(delay)
		for {
			front, err := proxy.Accept()
			if err != nil {
				return
			}
			back, err := sockets.Dial("unix", socket)
			if err != nil {
				t.Error(err)
				return
			}
			relaying.Go(func() { relay(back, front, strings.NewReplacer()) })
			relaying.Go(func() { relay(front, back, edit) })
		}
	})
}

func relay(to, from net.Conn, edit *strings.Replacer) {
	defer to.Close()
	b := make([]byte, 1<<20)
	for {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		_, _ = to.Write([]byte(edit.Replace(string(b[:n])))) // the other direction notices the end
	}
}
