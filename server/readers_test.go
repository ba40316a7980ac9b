package server_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// Other goroutines than the loop read images. The race detector finds any memory that they
// share with it.
func TestReadersOfImagesBesideWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		done := make(chan struct{})
		var readers sync.WaitGroup
		defer readers.Wait()
		defer close(done)
		writer := g.dialLeader()
		write := func(n int) {
			replies := writer.pipeline("INCR n", "APPEND string abc", fmt.Sprintf("SETRANGE paged %d x", 20_000+n), fmt.Sprintf("HSET hash f%d v", n),
				"RPUSH list e", fmt.Sprint("SADD set ", n), fmt.Sprintf("ZADD zset %d m%d", n, n), "XADD stream * f v", "EXPIRE list 100", "EVAL return 0")
			require.Equal(t, fmt.Sprint(n), replies[0])
		}
		write(1)
		for _, lines := range [][]string{
			{"DEBUG DIGEST-VALUE" + strings.Repeat(" n string paged hash list set zset stream absent", 20)},
			{"DEBUG OBJECT hash", "DEBUG DIGEST", "DEBUG RELOAD"},
			{"SAVE"},
			{"DISKV.BACKUP BEGIN", "DISKV.BACKUP READ"},
		} {
			c := g.dial(0)
			readers.Go(func() {
				for i := 0; ; i++ {
					v, err := c.Do(strings.Fields(lines[i%len(lines)])...)
					if !assert.NoError(t, err) || !assert.NoError(t, v.Err()) {
						return
					}
					select {
					case <-done:
						return
					default:
					}
				}
			})
		}
		for n := 2; n <= size.Pick(50, 150); n++ {
			write(n)
		}
	})
}
