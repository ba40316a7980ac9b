package kv

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

func TestTheChecksOfManyArgumentsPause(t *testing.T) {
	keys := slices.Repeat([][]byte{[]byte("k")}, 2*pacedSteps)
	for _, args := range [][][]byte{
		append([][]byte{[]byte("DEL")}, keys...),
		TransactionArgs(nil, nil, slices.Repeat([][][]byte{{[]byte("DBSIZE")}}, 2*pacedSteps)),
	} {
		s, pauses := New(), 0
		s.RaiseLevel(release.Second)
		s.PauseEvery(1<<40, func() bool {
			pauses++
			return true
		})
		_, refusal := s.admit(&Command{Args: args})
		require.Empty(t, refusal)
		require.Equal(t, 2, pauses)
	}
}
