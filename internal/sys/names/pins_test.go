package names

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestPinOverrulesDNSAndClosesStaleConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Use(answer("127.0.0.1"))
		address := "member.test:" + w.port
		dial := func() net.Conn {
			conn, err := w.Dial(t.Context(), new(net.Dialer), "tcp", address)
			require.NoError(t, err)
			t.Cleanup(func() { _ = conn.Close() })
			return conn
		}
		stale, late, other, untracked := dial(), dial(), dial(), dial()
		w.Track(address, stale)
		w.Track("other.test:"+w.port, other)
		w.Track(address, untracked)()

		at := Endpoint(w.listeners[1].Addr())
		release := w.Pin(address, at)
		w.Track(address, late)
		fresh := dial()
		w.Track(address, fresh)
		w.Pin(address, at)()
		require.Equal(t, "127.0.0.2", w.reach(t.Context()))
		for conn, want := range map[net.Conn]error{stale: net.ErrClosed, late: net.ErrClosed, other: nil, untracked: nil, fresh: nil} {
			_, err := conn.Write([]byte("x"))
			require.ErrorIs(t, err, want)
		}

		release()
		require.Equal(t, "127.0.0.1", w.reach(t.Context()))
	})
}

func TestPinSparesAnotherAddressOfTheSameName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.Use(answer("127.0.0.1", "127.0.0.2"))
		address := "member.test:" + w.port
		conn, err := w.Dial(t.Context(), new(net.Dialer), "tcp", address)
		require.NoError(t, err)
		defer conn.Close()
		w.Track(address, conn)
		for _, l := range w.listeners {
			w.Pin(address, Endpoint(l.Addr()))
			w.Track(address, conn)
		}
		_, err = conn.Write([]byte("x"))
		require.NoError(t, err)

		w.Pin(address, netip.MustParseAddrPort("127.0.0.3:"+w.port))
		_, err = conn.Write([]byte("x"))
		require.ErrorIs(t, err, net.ErrClosed)
	})
}
