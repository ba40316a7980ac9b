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
