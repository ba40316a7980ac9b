package conn

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

const smallBatch = 16 << 10

func poolOf(limit fixedAccount, connections int64) *Pool {
	p := &Pool{Env: Env{Sockets: new(atomic.Int64)}, replies: limit}
	p.Sockets.Store(connections)
	p.divideBatches()
	return p
}

func TestMemoryForBatchesShrinksInACrowd(t *testing.T) {
	for _, c := range []struct{ connections, own, shared int }{{4, 509 << 10, 4072 << 10}, {256, 5 << 10, 2560 << 10}, {4000, leastOwnBatch, 1 << 20}} {
		p := poolOf(8<<20, int64(c.connections))
		stalled, other := &Conn{pool: p}, &Conn{pool: p}
		require.True(t, stalled.GrowBatch(c.own+c.shared))
		require.True(t, other.GrowBatch(c.own), "nobody can take its own part")
		require.False(t, other.GrowBatch(c.own+1))
	}
}

func TestLargeBatchesShareAPool(t *testing.T) {
	p := poolOf(2<<20, 0)
	p.ownBatch.Store(smallBatch)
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
	p := poolOf(4<<20, 0)
	p.ownBatch.Store(smallBatch)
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
