package server_test

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/certs"
	"diskv/internal/names"
	"diskv/internal/sockets"
	"diskv/server"
	"diskv/tests/bubble"
	"diskv/tests/process"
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
