package pipeline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server/config"
	"diskv/server/internal/conn"
)

func TestAPipelineOfWritesLosesLargeRepliesBeyondItsMemory(t *testing.T) {
	u := unsentReplies{overflow: func() int64 { return 2 * maxHeld }}
	small, large := make([]byte, conn.FlushBytes-1), make([]byte, conn.FlushBytes)
	require.Len(t, u.admit(small, 0), len(small))
	require.False(t, u.grown)
	require.Len(t, u.admit(large, int(u.overflow())), len(large))
	require.True(t, u.grown)
	require.Equal(t, replyDropped, u.admit(large, int(u.overflow())+1))
	require.Len(t, u.admit(small, int(u.overflow())+1), len(small))
}

func TestPopsOfTheLargestValuesKeepTheirReplies(t *testing.T) {
	o := config.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0", Group: 1, MaxMemoryBytes: 1 << 30}
	require.NoError(t, o.Complete())
	u := unsentReplies{overflow: func() int64 { return 160 << 20 }, batch: batchValues(&o)}
	const earlier = 7 * (64<<20 + 32) // a batch has eight pops
	require.Len(t, u.admit(make([]byte, conn.FlushBytes), earlier), conn.FlushBytes)
}
