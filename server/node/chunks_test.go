package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/server/transport"
)

func TestOnlyTheLastBytesOfAChunkFreeItsMemory(t *testing.T) {
	var c chunkMemory
	read := new(readBuffer)
	c.read(1, read, read[10:100])
	frees := func(to paxos.ReplicaID, data []byte) bool {
		return c.sending(paxos.Envelope{To: to, Message: paxos.SnapshotChunk{Data: data}}) != nil
	}
	require.False(t, frees(1, nil))
	require.False(t, frees(1, read[10:50]))
	require.False(t, frees(2, read[50:100]))
	require.True(t, frees(1, read[50:100]))
	require.False(t, frees(1, read[50:100]), "only once")

	ignored, used, small := new(transport.Buffer), new(transport.Buffer), make([]byte, 100)
	for _, payload := range [][]byte{ignored[:100], used[:100], small} {
		c.received(payload, payload[10:])
	}
	require.Nil(t, c.written(small[10:]))
	require.Nil(t, c.written(used[10:50]))
	require.Same(t, used, c.written(used[50:100]))
	require.Nil(t, c.written(used[50:100]), "only once")
	require.Empty(t, c.arrived)
}

func TestShortReadKeepsNoBuffer(t *testing.T) {
	for _, size := range []int{100, 1 << 20} {
		var given []byte
		buffer, data, err := readPooled(func(b []byte) ([]byte, error) {
			given = b
			return b[:size], nil
		})
		require.NoError(t, err)
		require.Len(t, data, size)
		require.Equal(t, size > 100, buffer != nil)
		require.Equal(t, size > 100, &data[0] == &given[0])
	}
}
