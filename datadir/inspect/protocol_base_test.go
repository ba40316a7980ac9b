package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

func TestEntryBelowTheSnapshotMayBeReplacedUntilItsCommit(t *testing.T) {
	p := newProtocol(10)
	accept := func(b paxos.Ballot, value string, commit paxos.Slot) error {
		e := paxos.Entry{Slot: 5, Ballot: b, Kind: paxos.KindBatch, Value: []byte(value)}
		return p.takeEntry(&replica.AcceptedEntry{Entry: e, Commit: commit}, paxos.Rejoin{})
	}
	require.NoError(t, accept(paxos.Ballot{Round: 1}, "of a deposed leader", 4))
	require.NoError(t, accept(paxos.Ballot{Round: 2}, "chosen", 5))
	require.ErrorContains(t, accept(paxos.Ballot{Round: 3}, "another", 5), "chosen with one value")
}
