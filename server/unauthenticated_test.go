package server_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestStrangersCannotTakeAllConnections(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured, func(o *server.Options) { o.MaxClients = 8 })
		old := g.logIn(0, firstPassword)
		for range 40 {
			_ = rawConn(t, g.nodes[0].Addr())
			require.Equal(t, noAuth, g.dial(0).do("PING"))
		}
		require.Equal(t, "OK", g.dial(0).do("AUTH "+firstPassword))
		require.Equal(t, "PONG", old.do("PING"))
	})
}

func TestHTTPConnectionsCannotTakeAllFiles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured)
		oldest := rawConn(t, g.nodes[0].HTTPAddr())
		for range 100 {
			_ = rawConn(t, g.nodes[0].HTTPAddr())
		}
		require.Equal(t, http.StatusOK, g.httpStatus(new(net.Dialer), "", "/livez"))
		_, _ = io.WriteString(oldest, "GET /livez HTTP/1.0\r\n\r\n")
		answer, _ := io.ReadAll(oldest)
		require.Empty(t, string(answer))
	})
}

func TestInputIsBoundedUntilALogin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured)
		g.awaitUsers(0)
		chatter := strings.Repeat("GET "+strings.Repeat("k", 10_000)+"\r\n", 30) + "QUIT\r\n"
		require.NotContains(t, hangUp(t, g.Addrs[0], chatter), "+OK")
		require.Contains(t, hangUp(t, g.Addrs[0], "AUTH "+firstPassword+"\r\n"+chatter), "$-1\r\n+OK")
		require.NotContains(t, hangUp(t, g.nodes[0].HTTPAddr(), "GET /livez HTTP/1.0\r\n"+strings.Repeat("a:\r\n", 10_000)+"\r\n"), "200 OK")
	})
}
