package kv

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/request"
)

func TestTheChecksOfManyArgumentsPause(t *testing.T) {
	keys := slices.Repeat([][]byte{[]byte("k")}, 2*request.PacedSteps)
	for want, args := range map[int][][]byte{
		2: append([][]byte{[]byte("DEL")}, keys...),
		4: TransactionArgs(nil, nil, slices.Repeat([][][]byte{{[]byte("DBSIZE")}}, 2*request.PacedSteps)), // counted, then checked
	} {
		s, pauses := New(), 0
		s.RaiseLevel(release.Second)
		s.PauseEvery(1<<40, func() bool {
			pauses++
			return true
		})
		_, refusal := s.admit(&Command{Args: args})
		require.Empty(t, refusal)
		require.Equal(t, want, pauses)
	}
}
