package conn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestBufferGrowsOnceForSeveralLargeReplies(t *testing.T) {
	const replies = 8
	reply := resp.AppendBulk(nil, make([]byte, 2*FlushBytes))
	var o Output
	capacities := map[int]bool{}
	for later := replies - 1; later >= 0; later-- {
		o.Grow(len(reply), later*len(reply))
		o.AppendRESP2(reply)
		capacities[cap(o.buf)] = true
	}
	require.Equal(t, replies*len(reply), o.Len())
	require.Len(t, capacities, 1)
}

func TestSmallReplyGrowsNoBufferForLaterOnes(t *testing.T) {
	var o Output
	o.Grow(100, 10*FlushBytes)
	require.Zero(t, cap(o.buf))
}
