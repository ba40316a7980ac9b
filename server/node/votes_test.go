package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestAVoteWaitsForItsOwnRecords(t *testing.T) {
	var votes heldVotes
	hold := func(to paxos.ReplicaID, sync uint64, pending ...pendingSync) {
		votes.hold([]paxos.Envelope{{To: to}}, sync, pending)
	}
	released := func(isDurable func(*heldBack) bool) (to []paxos.ReplicaID) {
		votes.release(isDurable, func(messages []paxos.Envelope) { to = append(to, messages[0].To) })
		return to
	}
	written := func(index uint64) []paxos.ReplicaID {
		return released(func(h *heldBack) bool { return h.index <= index })
	}

	first, second := pendingSync{sync: 1, index: 10}, pendingSync{sync: 2, index: 20}
	hold(1, 1, first)
	hold(2, 2, first, second)
	hold(3, 3, first, second) // its records are in no log
	require.Empty(t, written(9))
	require.Equal(t, []paxos.ReplicaID{1}, written(19))
	require.Equal(t, []paxos.ReplicaID{2}, written(1000))
	require.Equal(t, []paxos.ReplicaID{3}, released(func(h *heldBack) bool { return h.sync <= 3 }))

	hold(4, 2, second)
	votes.drop()
	require.Empty(t, written(1000))
}
