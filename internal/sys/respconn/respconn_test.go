package respconn

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

func TestConnectionEndsWithItsContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir()) // the path of a socket must be short
		listener, err := sockets.Listen("unix", "socket")
		require.NoError(t, err)
		defer listener.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		conn, err := Dial(ctx, "unix:socket", time.Minute, nil)
		require.NoError(t, err)
		defer CloseWith(ctx, conn)()
		require.NoError(t, Send(conn, []string{"PING"}, []string{"GET", "k"}))
		cancel()

		server, err := listener.Accept()
		require.NoError(t, err)
		defer server.Close()
		sent, err := io.ReadAll(server)
		require.NoError(t, err)
		require.Equal(t, "*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", string(sent))
	})
}

func TestReadLine(t *testing.T) {
	in := bufio.NewReader(strings.NewReader("\n\n+CONTINUE\r\n-NOAUTH no\r\n"))
	line, err := ReadLine(in)
	require.NoError(t, err)
	require.Equal(t, "+CONTINUE", line)
	_, err = ReadLine(in)
	require.Equal(t, resp.ErrorReply("NOAUTH no"), err)
}
