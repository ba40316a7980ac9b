package conn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLargeBatchesShareAPool(t *testing.T) {
	p := &Pool{replies: fixedAccount(2 << 20)}
	a, b := &Conn{pool: p}, &Conn{pool: p}
	require.True(t, a.GrowBatch(smallBatch+1<<20))
	require.True(t, b.GrowBatch(smallBatch), "a small batch needs no share")
	require.False(t, b.GrowBatch(smallBatch+1))
	a.EndBatch()
	require.True(t, b.GrowBatch(smallBatch+1))
	b.EndBatch()
	require.Zero(t, p.batches.Load())
}

func TestRoomForRepliesLeavesHalfOfThePoolToRequests(t *testing.T) {
	p := &Pool{replies: fixedAccount(4 << 20)}
	a, b := &Conn{pool: p}, &Conn{pool: p}
	require.True(t, a.TakeRoom(smallBatch+1<<19))
	require.True(t, a.TakeRoom(smallBatch+1<<20), "the new room replaces the old one")
	require.True(t, b.TakeRoom(smallBatch))
	require.False(t, b.TakeRoom(smallBatch+1))
	require.True(t, b.GrowBatch(smallBatch+1<<20))
	a.EndBatch()
	b.EndBatch()
	require.Zero(t, p.batches.Load())
}
