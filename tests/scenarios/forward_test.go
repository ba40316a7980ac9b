//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// Plain clients of followers count while the leader is killed, and while it is
// paused. On a busy machine, the group may lack a leader for longer than a
// member waits. The reply may then be an error, but never a wrong count.
func TestForwardedWritesAreExecutedOnce(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	for _, harm := range []struct {
		name     string
		do, undo func(*process.Member) error
	}{
		{"killed", func(m *process.Member) error { m.Kill(); return nil }, func(m *process.Member) error { return m.Start() }},
		{"paused", (*process.Member).Pause, (*process.Member).Resume},
	} {
		leader := leaderOf(t, g)
		ctx, stop := context.WithCancel(t.Context())
		var counting sync.WaitGroup
		var counts [6]atomic.Int64
		for i := range counts {
			c, err := g.Members[(leader.Index+1+i%2)%3].Dial()
			require.NoError(t, err)
			c.Timeout = 2 * patience
			counting.Go(func() {
				defer c.Close()
				countThrough(ctx, t, c, fmt.Sprint(harm.name, i), &counts[i])
			})
		}
		awaitCounts := func() {
			for i := range counts {
				before := counts[i].Load()
				require.Eventually(t, func() bool { return t.Failed() || counts[i].Load() > before+20 }, 2*patience, time.Millisecond, "client %d goes on", i)
			}
		}
		awaitCounts()
		require.NoError(t, harm.do(leader))
		awaitCounts()
		require.NoError(t, harm.undo(leader))
		awaitCounts()
		stop()
		counting.Wait()
		require.NoError(t, g.Ready(patiently(t)))
	}
}

// countThrough increments a counter until ctx ends, and requires consecutive
// replies. After an unknown outcome it starts a new counter.
func countThrough(ctx context.Context, t *testing.T, c *process.Conn, name string, done *atomic.Int64) {
	t.Helper()
	for key, n := 0, int64(0); ctx.Err() == nil; {
		err := c.Send("INCR", fmt.Sprint(name, "-", key))
		v := resp.Value{}
		if err == nil {
			v, err = c.Receive()
		}
		switch text := string(v.Str); {
		case err != nil:
			t.Errorf("%s: %v", name, err)
			return
		case v.Kind == resp.KindError && strings.HasPrefix(text, "CLUSTERDOWN "):
			t.Log(text)
		case v.Kind == resp.KindError && strings.HasPrefix(text, "UNKNOWNRESULT "):
			t.Log(text)
			key, n = key+1, 0
		default:
			n++
			if !assert.Equal(t, resp.Value{Kind: resp.KindInt, Int: n}, v) {
				return
			}
			done.Add(1)
		}
	}
}
