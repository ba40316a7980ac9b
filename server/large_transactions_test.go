//go:build !e2e

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestALargeTransactionGivesUpItsQueueForItsEncoding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, slowFsync, func(o *server.Options) { o.MaxMemoryBytes = 256 << 20 })
		c, value := g.dial(0), strings.Repeat("v", 4_000_000)
		for first, reply := range map[string]string{
			"MULTI": "[OK OK OK OK]", "WATCH other, MULTI": "[OK OK OK OK]", "MULTI, PING": "[PONG OK OK OK OK]",
		} {
			before := heldHeap()
			for command := range strings.SplitSeq(first, ", ") {
				c.do(command)
			}
			for i := range 4 {
				require.Equal(t, "QUEUED", c.args("SET", fmt.Sprint(i), value))
			}
			require.NoError(t, c.SendRaw("EXEC\r\n", 1))
			time.Sleep(time.Millisecond) // half of its first fsync
			require.Less(t, heldHeap()-before, int64((4+3)*len(value)), first)
			require.Equal(t, reply, c.next())
		}
	})
}
