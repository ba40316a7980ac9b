package server_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// A source or a replica changes what the leader says in ROLE, but not what its followers may serve.
func TestFollowersAreReadyBesideASourceOrAReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c := g.dialLeader()
		awaitReady := func() {
			t.Helper()
			require.Eventually(t, inproc.BackOff(func() bool {
				status, _ := g.get(g.follower(), "/readyz?caught-up")
				return status == http.StatusOK
			}), patience, time.Millisecond)
		}
		g.dialFeed(t, g.leader()).fullCopy()
		require.Equal(t, "OK", c.do("SET k "+strings.Repeat("v", 10_000))) // the feed's offset passes the slot
		awaitReady()
		require.Equal(t, "OK", c.do(newScriptedSource(t).replicaOf()))
		awaitReady()
	})
}
