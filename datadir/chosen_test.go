package datadir

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/wal"
)

func TestChosenLogReleasesOnlyTheLastRecordOfACommittedSlot(t *testing.T) {
	l := NewChosenLog(4)
	add := func(slot, commit paxos.Slot, value string) error {
		e := paxos.Entry{Slot: slot, Ballot: paxos.Ballot{Round: 1}, Kind: paxos.KindBatch, Value: []byte(value)}
		return l.Add(wal.Record{Type: wal.TypeData, Tag: uint64(slot), Payload: paxos.AppendEntry(binary.LittleEndian.AppendUint64(nil, uint64(commit)), e)})
	}
	taken := func() (values []string) {
		for e := range l.Take {
			values = append(values, string(e.Value))
		}
		return values
	}
	require.NoError(t, add(4, 3, "in the snapshot"))
	require.NoError(t, add(5, 4, "of a deposed leader"))
	require.NoError(t, add(6, 4, "six"))
	require.Empty(t, taken())
	require.NoError(t, add(5, 4, "five"))
	require.NoError(t, add(7, 6, "seven"))
	require.Equal(t, []string{"five", "six"}, taken())
	require.NoError(t, add(6, 6, "six"))
	require.Empty(t, taken())
	require.ErrorContains(t, add(9, 6, "nine"), "after slot 7")
	require.ErrorContains(t, l.Commit(8), "above the last entry")
	l.AcceptAll()
	require.Equal(t, []string{"seven"}, taken())
}
