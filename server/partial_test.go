package server_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func smallMemory(o *server.Options) {
	o.MaxMemoryBytes, o.MaxValueBytes, o.CommandTimeout = 64<<20, 1<<20, time.Hour
}

// Clients that never finish a command or a transaction take only a bounded part of the
// memory, and other clients are still served.
func TestClientsThatDoNotFinish(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, smallMemory)
		value := strings.Repeat("v", 1<<20)
		halves := [][]byte{
			[]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1048576\r\n" + value[1:]),
			[]byte("MULTI\r\n" + strings.Repeat("SET k "+value[:8000]+"\r\n", 128)),
		}
		c, before := g.dial(0), liveHeap()
		var sending sync.WaitGroup
		for i := range 200 {
			stalled := rawConn(t, g.nodes[0].Addr())
			sending.Go(func() { _, _ = stalled.Write(halves[i%2]) })
		}
		require.Equal(t, "OK", c.do("SET small v"))
		sending.Wait()
		require.Less(t, liveHeap()-before, int64(64<<20), "200 clients have sent 200 MiB")
		require.Eventually(t, func() bool { return number(t, c.text("INFO stats"), "evicted_clients") > 0 }, patience, 100*time.Millisecond)
		require.Equal(t, "OK", c.args("SET", "k", value))
	})
}

// Large commands that exceed the limit together take turns, without an error.
func TestLargeCommandsTakeTurns(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, smallMemory)
		value := strings.Repeat("v", 1<<20)
		var sending sync.WaitGroup
		for range 40 {
			c := g.dial(0)
			sending.Go(func() {
				v, err := c.Do("ECHO", value)
				if assert.NoError(t, err) {
					assert.Len(t, v.Str, len(value))
				}
			})
		}
		sending.Wait()
	})
}

// redis-py and others send a whole pipeline before they read its first reply.
func TestPipelineLargerThanTheSocketBuffers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := rawConn(t, startGroup(t, 1).nodes[0].Addr())
		var commands, want []byte
		for i := range 5000 {
			commands = fmt.Appendf(commands, "ECHO %01000d\r\n", i)
			want = fmt.Appendf(want, "$1000\r\n%01000d\r\n", i)
		}
		_, err := c.Write(commands)
		require.NoError(t, err)
		requireReplies(t, c, string(want))
	})
}

// Messages fill the socket here, before the pipeline or in the middle of it.
func TestLargePipelineOfASubscriber(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		payload := strings.Repeat("x", 100_000)
		publish := fmt.Sprintf("*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$%d\r\n%s\r\n", len(payload), payload)
		for _, unread := range []int{0, 20} {
			c, other := g.dial(0), g.dial(0)
			c.do("HELLO 3")
			require.NoError(t, c.SendRaw("SUBSCRIBE a\r\n", 0))
			c.awaitPush(`>subscribe "a"`)
			for range unread {
				other.args("PUBLISH", "a", payload)
			}
			require.NoError(t, c.SendRaw(strings.Repeat(publish, 40), 0))
			for range unread + 2*40 {
				c.message()
			}
			c.Close()
		}
	})
}
