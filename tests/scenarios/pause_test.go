//go:build e2e

package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

func TestLeaderThatWasPausedReadsNothingStale(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	k := newClerk(t, g.Public)
	require.NoError(t, k.put("key", "old"))
	paused := leaderOf(t, g)
	// These connections exist before the pause. Their commands wait in the
	// leader's sockets until it resumes.
	var conns []*process.Conn
	for range 20 {
		c := dial(t, paused)
		if v, err := c.Do("GET", "key"); !refusal(err) { // the leader may change on a busy machine
			require.Equal(t, "old", string(v.Str))
		}
		conns = append(conns, c)
	}
	require.NoError(t, paused.Pause())
	for _, c := range conns {
		require.NoError(t, c.Send("GET", "key"))
	}
	require.NoError(t, newClerk(t, []string{leaderOf(t, g).Addr}).put("key", "new"))

	require.NoError(t, paused.Resume())
	for _, c := range conns {
		v, err := c.Receive()
		require.NoError(t, err)
		if v.Kind == resp.KindError {
			var refused resp.ErrorReply
			require.ErrorAs(t, v.Err(), &refused)
			require.Contains(t, []string{"MOVED", "CLUSTERDOWN"}, refused.Code(), "%s", v.Str)
			continue
		}
		require.Equal(t, "new", string(v.Str))
	}
	require.NoError(t, g.Converged(patiently(t)), "it follows the new leader")
	k.mustHold(t, "key", "new")
}

func TestSIGTERMTransfersLeadership(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	l := startLoad(t, g)
	for range 3 {
		l.AwaitWrites(100)
		leader := leaderOf(t, g)
		status, err := leader.Stop(patiently(t))
		require.NoError(t, err)
		require.Zero(t, status)
		l.AwaitWrites(100)
		restart(t, leader)
	}
	finish(t, g, l)
	for _, m := range g.Members {
		status, err := m.Stop(patiently(t))
		require.NoError(t, err)
		require.Zero(t, status, "member %d", m.Index)
	}
}
