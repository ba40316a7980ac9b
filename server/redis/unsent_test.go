package redis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPipelineOfWritesLosesLargeRepliesBeyondItsMemory(t *testing.T) {
	u := unsentReplies{limit: maxHeld}
	small, large := make([]byte, flushBytes-1), make([]byte, flushBytes)
	require.Len(t, u.admit(small, 0), len(small))
	require.False(t, u.grown)
	require.Len(t, u.admit(large, int(u.overflow())), len(large))
	require.True(t, u.grown)
	require.Equal(t, replyDropped, u.admit(large, int(u.overflow())+1))
	require.Len(t, u.admit(small, int(u.overflow())+1), len(small))
}
