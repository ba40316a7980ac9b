package server_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/internal/sys/names"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

// The certificate has only the names, so TLS fails if it checks a resolved address.
func TestGroupOutlastsASilentNameServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		previous := names.Shared().Use(func(ctx context.Context, host string) ([]net.IPAddr, error) {
			if !strings.HasSuffix(host, ".test") {
				return sockets.LookupIPAddr(ctx, host) // for parallel tests
			}
			if silent.Load() {
				<-t.Context().Done()
				return nil, t.Context().Err()
			}
			return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 2)}}, nil
		})
		t.Cleanup(func() { names.Shared().Use(previous) })
		free, err := process.FreePorts(3)
		require.NoError(t, err)
		var hosts, peers, listeners []string
		for i, addr := range free {
			_, port, _ := net.SplitHostPort(addr)
			hosts = append(hosts, fmt.Sprintf("member%d.test", i))
			peers, listeners = append(peers, hosts[i]+":"+port), append(listeners, "127.0.0.2:"+port)
		}
		dir := filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(dir, hosts...))
		config, err := certs.In(dir, "client").Load()
		require.NoError(t, err)
		config.ServerName = hosts[0]
		g := newGroup(t, 3, withTLS(dir), func(o *server.Options) { o.Peers, o.Listen, o.Bootstrap = peers, listeners[o.Index], false })
		for i := range peers {
			g.start(i)
		}
		require.Eventually(t, func() bool { return overTLS(listeners[0], config, "DISKV.INIT\r\n") == "+OK\r\n" }, patience, 10*time.Millisecond)
		g.awaitReady()

		silent.Store(true)
		follower := g.follower()
		g.stop(follower)
		g.start(follower)
		g.awaitReady()
		require.Eventually(t, func() bool { return overTLS(listeners[follower], config, "SET k v\r\n") == "+OK\r\n" }, patience, 10*time.Millisecond)
	})
}

// Connections on loopback come from 127.0.0.1, so the member moves there. Its old address accepts, and stays silent.
func TestMemberAtANewAddressIsBackAtOnce(t *testing.T) {
	bubble.Parallel(t)
	bubble.Run(t, "with TLS", func(t *testing.T) { moveMember(t, true) })
	bubble.Run(t, "without TLS", func(t *testing.T) { moveMember(t, false) })
}

func moveMember(t *testing.T, encrypted bool) {
	t.Helper()
	previous := names.Shared().Use(func(context.Context, string) ([]net.IPAddr, error) {
		return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 2)}}, nil
	})
	t.Cleanup(func() { names.Shared().Use(previous) })
	free, err := process.FreePorts(3)
	require.NoError(t, err)
	var hosts, peers, ports []string
	for i, addr := range free {
		_, port, _ := net.SplitHostPort(addr)
		hosts = append(hosts, fmt.Sprintf("pod%d.test", i))
		peers = append(peers, hosts[i]+":"+port)
		ports = append(ports, port)
	}
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir, hosts...))
	config, err := certs.In(dir, "client").Load()
	require.NoError(t, err)
	config.ServerName = hosts[0]
	secure := withTLS(dir)
	dial := func(addr string) (net.Conn, error) { return dialTLS(addr, config) }
	if !encrypted {
		secure = func(o *server.Options) { o.ClusterSecret, o.Forward = clusterSecret, true }
		dial = func(addr string) (net.Conn, error) { return sockets.Dial("tcp", addr) }
	}
	g := newGroup(t, 3, secure, func(o *server.Options) { o.Peers, o.Listen, o.Bootstrap = peers, "127.0.0.2:"+ports[o.Index], false })
	for i := range peers {
		g.start(i)
	}
	ask := func(i int, request string) string {
		c, err := dial(g.opts[i].Listen)
		if err != nil {
			return err.Error()
		}
		return askAndQuit(c, request+"\r\n")
	}
	require.Eventually(t, func() bool { return ask(0, "DISKV.INIT") == "+OK\r\n" }, patience, 10*time.Millisecond)
	g.awaitReady()

	moved := g.follower()
	g.stop(moved)
	stranger, err := sockets.Listen("tcp", g.opts[moved].Listen)
	require.NoError(t, err)
	defer stranger.Close()
	time.Sleep(300 * time.Millisecond) // the others dial the stranger
	g.opts[moved].Listen = "127.0.0.1:" + ports[moved]
	g.start(moved)
	began := time.Now()
	require.Eventually(t, func() bool { return ask(moved, "SET k v") == "+OK\r\n" }, patience, 10*time.Millisecond)

	subscriber, err := dial(g.opts[moved].Listen)
	require.NoError(t, err)
	defer subscriber.Close()
	require.NoError(t, subscriber.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(subscriber, "CLIENT SETNAME moved\r\nSUBSCRIBE news\r\n")
	require.NoError(t, err)
	for _, other := range []int{(moved + 1) % 3, (moved + 2) % 3} {
		require.Eventually(t, func() bool { return strings.Contains(ask(other, "CLIENT LIST"), "name=moved") }, patience, 50*time.Millisecond)
		require.Eventually(t, func() bool { return ask(other, "PUBLISH news hello") == ":1\r\n" }, patience, 50*time.Millisecond)
	}
	for lines := bufio.NewScanner(subscriber); lines.Text() != "hello"; {
		require.True(t, lines.Scan(), "no message arrives")
	}
	if !bubble.Real {
		require.Less(t, time.Since(began), 3*time.Second)
	}
}
