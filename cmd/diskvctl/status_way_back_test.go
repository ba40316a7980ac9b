package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/sys/respconn"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// serveAsEmptyRedis answers a replica as a Redis without keys that stands at a position.
func serveAsEmptyRedis(conn net.Conn, end backlog.Position) {
	defer conn.Close()
	in := resp.NewCommandReader(bufio.NewReader(conn), resp.Options{})
	for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
		switch name := string(args[0]); {
		case name == "INFO":
			_, _ = conn.Write(resp.AppendBulkString(nil, ""))
		case name == "PSYNC":
			_, _ = fmt.Fprintf(conn, "+FULLRESYNC %v %d\r\n$18\r\nREDIS0009\xff%s", end.ID, end.Offset, strings.Repeat("\x00", 8))
		case name == "REPLCONF" && string(args[1]) != "ACK":
			_, _ = io.WriteString(conn, "+OK\r\n")
		}
	}
}

func TestStatusNamesTheKeyThatClosesTheWayBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		listener, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer listener.Close()
		source, end := listener.Addr().String(), backlog.Position{ID: backlog.ID{7}, Offset: 1000}
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go serveAsEmptyRedis(conn, end)
			}
		}()
		g := inproc.StartSteady(t, 3)
		do := at(t, g.Addrs[0])
		healthy(t, do)
		conn, err := respconn.Dial(t.Context(), g.Addrs[g.Leader()], patience, nil)
		require.NoError(t, err)
		defer conn.Close()
		in := bufio.NewReader(conn)
		ask := func(words ...string) string {
			require.NoError(t, respconn.Send(conn, words))
			line, err := in.ReadString('\n')
			require.NoError(t, err)
			return strings.TrimSpace(line)
		}
		for _, e := range []switchover.Edit{
			{Phase: switchover.Following, Source: source},
			{Version: 1, Phase: switchover.Switching, Source: source},
			{Version: 2, Phase: switchover.Switched, At: end},
		} {
			time.Sleep(2 * time.Second)
			require.Equal(t, "+OK", ask("DISKV.MIGRATE", string(e.Append(nil))))
		}
		require.Equal(t, "+OK", ask("JSON.SET", "the-key", "$", "1"))
		time.Sleep(16 * time.Second) // the other members report the silence, without the key
		require.Equal(t, "+OK", ask("REPLCONF", "listening-port", "6379"))
		require.Contains(t, ask("PSYNC", "?", "-1"), "-NOMASTERLINK")

		got := do("status")
		require.Equal(t, exitUnhealthy, got.status)
		require.Regexp(t, `no way back: .*"the-key"`, got.stdout)
	})
}
