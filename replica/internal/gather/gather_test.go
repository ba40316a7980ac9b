package gather

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const limit = 2 * time.Millisecond

// crowded returns a rule that has seen 64 clients, and batches that take a time.
func crowded(took time.Duration) *Rule {
	r := &Rule{Limit: limit, MinCrowd: 8}
	for range 200 {
		r.Hold(0, Load{Queued: 32, Proposed: 32})
		r.Observe(took)
	}
	return r
}

func TestBatchWaitsForHalfTheCrowd(t *testing.T) {
	r := crowded(time.Millisecond)
	require.True(t, r.Hold(0, Load{Queued: 31}))
	require.False(t, r.Hold(0, Load{Queued: 32}))
	_, holding := r.Deadline(0)
	require.False(t, holding)
}

func TestHoldLastsAsLongAsABatchWithinTheLimit(t *testing.T) {
	for _, took := range []time.Duration{100 * time.Microsecond, time.Second} {
		r, l := crowded(took), Load{Queued: 2, Since: time.Hour}
		require.True(t, r.Hold(l.Since+time.Microsecond, l))
		at, holding := r.Deadline(l.Since)
		require.True(t, holding)
		require.InEpsilon(t, min(took, limit), at-l.Since, 0.001)
		require.False(t, r.Hold(at, l))
	}
}

func TestLoneClientNeverWaits(t *testing.T) {
	r := crowded(time.Millisecond)
	for range 100 {
		require.False(t, r.Hold(0, Load{Queued: 1}))
	}
}

func TestFewClientsStopWaitingAfterTheCrowdHasLeft(t *testing.T) {
	r, chance := crowded(time.Millisecond), rand.New(rand.NewPCG(1, 2))
	for batch := range 1000 {
		l := Load{Queued: 1 + chance.IntN(4), Proposed: chance.IntN(4)}
		held := r.Hold(0, l)
		if held {
			require.Less(t, batch, 2*memory)
			require.False(t, r.Hold(limit, l))
		}
	}
}
