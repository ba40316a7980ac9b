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

func TestArenaCopiesNoLargeReplyForTheNextOne(t *testing.T) {
	t.Parallel()
	a := make(arena, maxCopied, 2*maxCopied)
	a.reserve()
	require.Empty(t, a)

	a = make(arena, 0, 2*maxCopied) // nobody has kept that reply
	a.reserve()
	require.Equal(t, 2*maxCopied, cap(a))
}
