package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// A member executes a command that is not in the log. The others contradict its state,
// and it loads their state. Its disk does not count as lost.
func TestDivergedMemberReloadsState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		wrong := g.follower()
		g.dial(g.leader()).do("INCR n")
		g.AwaitEven()
		require.NoError(t, g.nodes[wrong].ApplyAlone("INCRBY", "n", "1000000"))
		require.Eventually(t, func() bool {
			g.dial(g.leader()).do("INCR n") // adds a slot with a different reply
			return strings.Contains(g.logs[wrong].String(), "the state was replaced by the leader's")
		}, patience, 20*time.Millisecond)
		g.AwaitEven()
		c := g.dial(wrong)
		c.do("READONLY")
		require.Eventually(t, func() bool {
			own, want := c.do("GET n"), g.dial(g.leader()).do("GET n")
			return own == want && len(own) < len("1000000")
		}, patience, 20*time.Millisecond)
		require.NotContains(t, g.logs[wrong].String(), "lost its disk")
	})
}
