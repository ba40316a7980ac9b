package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArenaLetsAHugeReplyGo(t *testing.T) {
	t.Parallel()
	a := make(arena, maxArena/2, maxArena)
	a.reserve()
	require.Equal(t, arenaBytes, cap(a))
}
