package server_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestSteadyReaderOutlastsReplyTimeout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const parts, part = 150, 40_000
		g := startGroup(t, 1, func(o *server.Options) { o.ReplyTimeout = 4 * time.Second })
		require.Equal(t, "OK", g.dial(0).args("SET", "k", strings.Repeat("v", parts*part)))
		steady := rawConn(t, g.nodes[0].Addr())
		_, err := io.WriteString(steady, "GETEX k PERSIST\r\n") // the reply to a write leaves in one piece
		require.NoError(t, err)
		pace := time.NewTicker(40 * time.Millisecond)
		defer pace.Stop()
		for range parts {
			<-pace.C
			_, err = io.CopyN(io.Discard, steady, part)
			require.NoError(t, err)
		}
	})
}
