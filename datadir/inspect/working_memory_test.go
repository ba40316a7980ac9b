package inspect

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// Otherwise a replay would execute a command that the group has refused.
func TestAReplayKeepsTheWorkingMemoryOfItsBatches(t *testing.T) {
	set := kv.Command{Args: [][]byte{[]byte("SET"), []byte("k"), []byte("v")}, MaxValue: 1}
	for workingMemory, keys := range map[uint64]int{1: 0, 1 << 20: 1} {
		store := kv.New()
		store.RaiseLevel(release.Second)
		p, err := newPlayback(datadir.Store{Store: store}, replica.SnapshotHeader{Level: release.Second}, Target{})
		require.NoError(t, err)
		value, count := batch(ballot(1, 0), 1, set.Append(nil)), len(batch(ballot(1, 0), 1))-4
		value[0] = 2 // the version with working memory, which precedes the count of commands
		value = slices.Insert(value, count, binary.LittleEndian.AppendUint64(nil, workingMemory)...)
		require.NoError(t, p.add(entry(1, ballot(1, 0), 1, paxos.KindBatch, value)))
		require.Equal(t, uint64(1), p.slot())
		require.Equal(t, keys, store.Keys())
	}
}
