package main

import (
	"context"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/respconn"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestTheProxyRefusesWrongFlags(t *testing.T) {
	socket := "unix:" + filepath.Join(t.TempDir(), "s")
	for want, args := range map[string][]string{
		"give the addresses of the group": {"--listen", socket},
		"--members: ":                     {"--listen", socket, "--members", "nowhere"},
		"from 1 to 65535":                 {"--listen", socket, "--members", "127.0.0.1:99999"},
		"an octal number":                 {"--listen", socket, "--members", socket + "2", "--unixsocketperm", "rw"},
		"give --listen unix:":             {"--listen", "127.0.0.1:0", "--members", socket, "--unixsocketperm", "660"},
		"unknown flag":                    {"--none"},
		"an address of its own":           {"--listen", socket, "--members", socket},
		"must be above 0":                 {"--listen", socket, "--members", socket + "2", "--max-wait", "0"},
		"or add --allow-remote":           {"--listen", ":0", "--members", socket},
		"none.pem":                        {"--listen", socket, "--members", socket + "2", "--tls-ca-file", filepath.Join(t.TempDir(), "none.pem")},
	} {
		got := runNow(t, noEnv, append([]string{"proxy"}, args...)...)
		require.Equal(t, cli.ExitUsage, got.status, want)
		require.Contains(t, got.stderr, want)
		require.Contains(t, got.stderr, "(see diskvd proxy --help)")
	}
	for address, want := range map[string]bool{"127.0.0.1:1": true, "[::1]:1": true, "localhost:1": true, ":1": false, "0.0.0.0:1": false, "app.example:1": false} {
		require.Equal(t, want, isLoopback(address), address)
	}
}

func TestTheProxyServesUntilItIsStopped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		address, web := g.Addrs[0]+"p", g.Addrs[0]+"h"
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var log inproc.Log
		status := make(chan int)
		go func() {
			status <- run(ctx, []string{"proxy", "--members", g.Addrs[0], "--listen", address, "--http", web}, noEnv, new(hangups).listen, io.Discard, &log)
		}()
		ask := func(address, request string) string {
			conn, err := respconn.Dial(ctx, address, time.Second, nil)
			if err != nil {
				return ""
			}
			defer conn.Close()
			_, _ = io.WriteString(conn, request)
			answer, _ := io.ReadAll(conn)
			return string(answer)
		}
		require.Eventually(t, func() bool { return ask(address, "INCR n\r\nQUIT\r\n") == ":1\r\n+OK\r\n" }, time.Minute, 10*time.Millisecond)
		require.Contains(t, ask(web, "GET /metrics HTTP/1.0\r\n\r\n"), "\ndiskv_proxy_commands_total 2\n")
		stop()
		require.Equal(t, cli.ExitOK, <-status, log.String())
	})
}
