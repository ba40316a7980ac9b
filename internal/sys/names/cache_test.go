package names

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world has one port on 127.0.0.1 and 127.0.0.2. Nobody listens on 127.0.0.3.
type world struct {
	*Cache
	port      string
	listeners []net.Listener
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{Cache: New(), port: "0"}
	w.patience = time.Minute
	t.Cleanup(w.Close)
	for _, ip := range []string{"127.0.0.1", "127.0.0.2"} {
		l, err := sockets.Listen("tcp", ip+":"+w.port)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		_, w.port, _ = net.SplitHostPort(l.Addr().String())
		w.listeners = append(w.listeners, l)
	}
	return w
}

// reach returns the IP address that a dial of the name reaches, or its error.
func (w *world) reach(ctx context.Context) string {
	conn, err := w.Dial(ctx, &net.Dialer{Timeout: time.Minute}, "tcp", "member.test:"+w.port)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	return conn.RemoteAddr().(*net.TCPAddr).IP.String()
}

func answer(ips ...string) Lookup {
	return func(context.Context, string) (addrs []net.IPAddr, _ error) {
		for _, ip := range ips {
			addrs = append(addrs, net.IPAddr{IP: net.ParseIP(ip)})
		}
		return addrs, nil
	}
}

func failure(err error) Lookup {
	return func(context.Context, string) ([]net.IPAddr, error) { return nil, err }
}

// delayed returns a lookup that waits for release, and counts its calls.
func delayed(release <-chan struct{}, calls *atomic.Int32, then Lookup) Lookup {
	return func(ctx context.Context, host string) ([]net.IPAddr, error) {
		calls.Add(1)
		select {
		case <-release:
			return then(ctx, host)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func TestChangedAddressTakesEffectAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, ip := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.1"} {
			w.Use(answer(ip))
			require.Equal(t, ip, w.reach(t.Context()))
		}
	})
}

func TestSlowLookupDelaysOnlyTheChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.patience = patience
		w.Use(answer("127.0.0.1"))
		require.Equal(t, "127.0.0.1", w.reach(t.Context()))
		var calls atomic.Int32
		release := make(chan struct{})
		w.Use(delayed(release, &calls, answer("127.0.0.2")))
		for range 5 {
			require.Equal(t, "127.0.0.1", w.reach(t.Context()))
		}
		require.LessOrEqual(t, calls.Load(), int32(1))
		close(release)
		require.Eventually(t, func() bool { return w.reach(t.Context()) == "127.0.0.2" }, time.Minute, time.Millisecond)
	})
}

func TestFirstLookupOutlastsItsDial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var calls atomic.Int32
		release := make(chan struct{})
		w.Use(delayed(release, &calls, answer("127.0.0.1")))
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.Contains(t, w.reach(ended), "lookup member.test: no name server has answered yet")
		w.Use(failure(errors.New("silence")))
		close(release)
		require.Equal(t, "127.0.0.1", w.reach(t.Context()))
	})
}

func TestAddressOfADeletedNameLastsUntilItFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Use(answer("127.0.0.1"))
		require.Equal(t, "127.0.0.1", w.reach(t.Context()))
		deleted := failure(&net.DNSError{Name: "member.test", Err: "no such host", IsNotFound: true})
		w.Use(deleted)
		require.Equal(t, "127.0.0.1", w.reach(t.Context()))
		require.NoError(t, w.listeners[0].Close())
		w.Use(failure(errors.New("silence")))
		require.Contains(t, w.reach(t.Context()), "refused")
		w.Use(deleted)
		require.Contains(t, w.reach(t.Context()), "refused")
		require.Contains(t, w.reach(t.Context()), "no such host")
	})
}

func TestEveryAddressIsTried(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Use(answer("127.0.0.3", "127.0.0.2"))
		require.Equal(t, "127.0.0.2", w.reach(t.Context()))
	})
}
