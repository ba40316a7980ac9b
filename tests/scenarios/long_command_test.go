//go:build e2e

package scenarios

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

var spins = flag.Int("scenarios.spins", 40_000_000, "rounds of the loop in a long script; 100 million take about a second")

// longScript increments one key, spins, and increments another.
const longScript = "redis.call('INCR', KEYS[1]) for i = 1, ARGV[1] + 0 do end return redis.call('INCR', KEYS[2])"

// The leader fails in the middle of a script. Its client at a follower notices nothing, and every
// member executes the whole script once.
func TestLeaderFailsWithinALongCommand(t *testing.T) {
	t.Parallel()
	start := func(m *process.Member) error { return m.Start() }
	for name, harm := range map[string]struct{ do, undo func(*process.Member) error }{
		"killed": {func(m *process.Member) error { m.Kill(); return nil }, start},
		"paused": {(*process.Member).Pause, (*process.Member).Resume},
		"stopped": {func(m *process.Member) error {
			if status, err := m.Stop(patiently(t)); err != nil || status != 0 {
				return errors.Join(fmt.Errorf("exit status %d", status), err)
			}
			return nil
		}, start},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reserveProcessor(t)
			g := newGroup(t)
			leader := leaderOf(t, g)
			c := dial(t, g.Members[(leader.Index+1)%len(g.Members)])
			require.NoError(t, c.Send("EVAL", longScript, "2", "first", "second", strconv.Itoa(*spins)))
			require.Eventually(t, func() bool {
				long, _ := leader.Number("long_command")
				return long == 1
			}, patience, 5*time.Millisecond, "the leader runs the script")
			require.NoError(t, c.Send("INCR", "behind"))

			require.NoError(t, harm.do(leader))
			requireInt(t, c, 1)
			requireInt(t, c, 1)
			require.NoError(t, harm.undo(leader))

			require.NoError(t, g.Converged(patiently(t)))
			for _, m := range g.Members {
				requireOwnValues(t, m, "1", "first", "second", "behind")
			}
		})
	}
}

func requireInt(t *testing.T, c *process.Conn, want int64) {
	t.Helper()
	v, err := c.Receive()
	require.NoError(t, err)
	require.NoError(t, v.Err())
	require.Equal(t, want, v.Int)
}

// requireOwnValues reads keys from the state of one member.
func requireOwnValues(t *testing.T, m *process.Member, want string, keys ...string) {
	t.Helper()
	c := dial(t, m)
	_, err := c.Do("READONLY")
	require.NoError(t, err)
	for _, key := range keys {
		v, err := c.Do("GET", key)
		require.NoError(t, err)
		require.Equal(t, want, string(v.Str), "%s at member %d", key, m.Index)
	}
}
