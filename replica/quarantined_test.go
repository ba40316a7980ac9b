package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

func TestQuarantinedStateIsTheLastResort(t *testing.T) {
	const own, chosen = 3, 20
	var q quarantinedState
	var now time.Duration
	look := func(misses int64, peerApplied paxos.Slot) *cold.Slots {
		now += quarantineInterval
		var peers diskReports
		peers.hear(now, 1, paxos.Standing{Copies: paxos.Copies{Applied: peerApplied}})
		return q.look(now, misses, own, chosen, &peers)
	}
	require.Nil(t, look(0, 10), "nobody asks")
	require.Nil(t, look(1, 10), "another member may answer the first question")
	require.Equal(t, &cold.Slots{After: 10, Through: chosen}, look(2, 10))
	require.Nil(t, look(3, chosen), "a peer has applied all")
	require.Nil(t, look(3, 10), "the questions have ended")
}
