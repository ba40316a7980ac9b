package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
)

// newAuthority makes certificates, and returns their directory and the settings of a client.
func newAuthority(t *testing.T) (dir string, config *tls.Config) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir))
	config, err := certs.In(dir, "client").Load()
	require.NoError(t, err)
	return dir, config
}

func withTLS(dir string) func(*server.Options) {
	return func(o *server.Options) {
		o.TLS, o.TLSAuthClients, o.ClusterSecret, o.Forward = certs.In(dir, "member"), true, clusterSecret, true
	}
}

func dialTLS(addr string, config *tls.Config) (*tls.Conn, error) {
	socket, err := transport.Dial(context.Background(), addr)
	if err != nil {
		return nil, err
	}
	c := tls.Client(socket, certs.For(config, addr))
	if err := c.Handshake(); err != nil {
		_ = socket.Close()
		return nil, err
	}
	return c, nil
}

// overTLS sends all bytes and QUIT before it reads. It returns the answer, and an error as text.
func overTLS(addr string, config *tls.Config, request string) string {
	c, err := dialTLS(addr, config)
	if err != nil {
		return err.Error()
	}
	return askAndQuit(c, request)
}

// askAndQuit sends a request, and closes the connection. It returns the replies, or the error.
func askAndQuit(c net.Conn, request string) string {
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(c, request+"QUIT\r\n")
	answer, err := io.ReadAll(c)
	if err != nil {
		return string(answer) + err.Error()
	}
	return strings.TrimSuffix(string(answer), "+OK\r\n")
}

func TestGroupWorksOverTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, config := newAuthority(t)
		g := steadyGroup(t, 3, withTLS(dir))
		follower, value := g.Addrs[g.follower()], bytes.Repeat([]byte("v"), 512<<10)
		require.Eventually(t, func() bool { return overTLS(follower, config, "DEL k\r\n") == ":0\r\n" }, patience, 10*time.Millisecond)
		request := string(resp.AppendCommand(nil, []byte("SET"), []byte("k"), value)) + "GET k\r\n"
		reply := "+OK\r\n" + string(resp.AppendBulk(nil, value))
		require.Equal(t, strings.Repeat(reply, 3), overTLS(follower, config, strings.Repeat(request, 3)))
		require.Contains(t, overTLS(follower, config, "HELLO 3\r\nSUBSCRIBE c\r\nPUBLISH c news\r\nPING\r\n"), "news")

		waiter, err := dialTLS(follower, config)
		require.NoError(t, err)
		_, err = io.WriteString(waiter, "BLPOP queue 0\r\n")
		require.NoError(t, err)
		blocked := func() bool {
			return strings.Contains(overTLS(follower, config, "INFO clients\r\n"), "blocked_clients:1")
		}
		require.Eventually(t, blocked, patience, 10*time.Millisecond)
		require.NoError(t, waiter.Close())
		require.Eventually(t, func() bool { return !blocked() }, patience/2, 10*time.Millisecond, "the wait ends before the request timeout")
	})
}

func TestTLSAdmitsOnlyCertifiedClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, config := newAuthority(t)
		_, foreign := newAuthority(t)
		g := steadyGroup(t, 1, withTLS(dir))
		addr, hello := g.Addrs[0], transport.AppendHello(transport.Hello{Group: 1, From: 1, Size: 3, Version: 1})
		require.Equal(t, "+PONG\r\n", overTLS(addr, config, "PING\r\n"))
		require.Contains(t, overTLS(addr, config, string(hello)), "only members with its secret")
		for _, certificates := range [][]tls.Certificate{nil, foreign.Certificates} {
			require.NotContains(t, overTLS(addr, &tls.Config{RootCAs: config.RootCAs, Certificates: certificates}, "PING\r\n"), "PONG")
		}
		require.Contains(t, lastWords(t, new(net.Dialer), addr, []byte("PING\r\n")), "only TLS")
		require.Contains(t, lastWords(t, new(net.Dialer), addr, hello), "only TLS")
		require.NotContains(t, lastWords(t, new(net.Dialer), addr, []byte("\x16\r\nPING\r\n")), "PONG")

		web := http.Client{Transport: &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true, TLSClientConfig: config}}
		r, err := web.Get("https://" + g.nodes[0].HTTPAddr() + "/status.json")
		require.NoError(t, err)
		defer r.Body.Close()
		require.Equal(t, http.StatusOK, r.StatusCode)
	})
}

func TestMemberChecksTheHostOfACertificate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, _ := newAuthority(t)
		g := steadyGroup(t, 1, withTLS(dir))
		source, err := g.opts[0].TLS.Follow(nil)
		require.NoError(t, err)
		socket, err := transport.Dial(t.Context(), g.Addrs[0])
		require.NoError(t, err)
		_, err = transport.Credentials{Certificates: source}.Present(t.Context(), socket, "other:7379")
		require.ErrorContains(t, err, "not other")
	})
}

func TestChangedCertificatesAreLoaded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, old := newAuthority(t)
		nextDir, next := newAuthority(t)
		g := steadyGroup(t, 1, withTLS(dir))
		replace := func(name string) {
			require.NoError(t, os.Rename(filepath.Join(nextDir, name), filepath.Join(dir, name)))
		}
		replace("member.crt")
		require.Equal(t, "+PONG\r\n", overTLS(g.Addrs[0], old, "PING\r\n"), "the key does not fit yet")
		require.Contains(t, g.logs[0].String(), "the previous ones stay in use")
		replace("member.key")
		replace("ca.crt")
		require.Equal(t, "+PONG\r\n", overTLS(g.Addrs[0], next, "PING\r\n"))
		require.Contains(t, overTLS(g.Addrs[0], old, "PING\r\n"), "unknown authority")
	})
}
