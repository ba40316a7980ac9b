//go:build !e2e

package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestATrialAtAFollowerObeysTheMinReplicasOfTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, c := g.dialLeader(), g.dial(g.follower())
		polls := []string{"RPOP absent", callAny(leader) + "RPOP absent"}
		for _, poll := range polls {
			requireNoSlots(t, leader, c, poll, "nil")
		}
		require.Equal(t, "OK", leader.do("CONFIG SET min-replicas-to-write 3"))
		for _, pause := range []time.Duration{100 * time.Millisecond, 20 * time.Second} {
			time.Sleep(pause)
			for _, poll := range polls {
				require.Contains(t, c.do(poll), "NOREPLICAS", poll)
			}
		}
		require.Equal(t, "OK", leader.do("CONFIG SET min-replicas-to-write 2"))
		time.Sleep(10 * time.Second)
		requireNoSlots(t, leader, g.dial(g.follower()), polls[0], "nil")
	})
}
