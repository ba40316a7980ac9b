//go:build !e2e

package server_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"diskv/tests/support/bubble"
)

func TestSlowLargeCommandsWaitWhileTheTurnsGoOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, smallMemory)
		command := []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1048576\r\n" + strings.Repeat("v", 1<<20) + "\r\n")
		var sending sync.WaitGroup
		for range 40 {
			c := rawConn(t, g.nodes[0].Addr())
			sending.Go(func() {
				for part := range slices.Chunk(command, 64<<10) {
					time.Sleep(100 * time.Millisecond)
					if _, err := c.Write(part); !assert.NoError(t, err) {
						return
					}
				}
				reply := make([]byte, 64)
				n, _ := c.Read(reply)
				assert.Equal(t, "+OK\r\n", string(reply[:n]))
			})
		}
		sending.Wait()
	})
}
