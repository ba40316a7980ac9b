package paged

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

func TestWritesMatchASlice(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	nearEdge := func(pages int) int { return max(random.IntN(pages)*PageBytes+random.IntN(5)-2, 0) }
	check := func(s *seq.Seq, want []byte, from, to int) {
		for at, part := range Parts(s, from, to) {
			require.Equal(t, from, at)
			require.True(t, bytes.HasPrefix(want[at:], part))
			from += len(part)
		}
		require.Equal(t, to, from)
	}
	for range 100 {
		s, want := new(seq.Seq), []byte{}
		for round := range 6 {
			offset, b := nearEdge(2*round+1), make([]byte, nearEdge(3))
			_, _ = source.Read(b)
			next := Write(s, offset, b)
			check(s, want, 0, len(want))
			s, want = next, append(want, make([]byte, max(offset+len(b)-len(want), 0))...)
			copy(want[offset:], b)
			require.Len(t, want, Len(s))
			to := min(nearEdge(12), len(want))
			check(s, want, min(nearEdge(6), to), to)
		}
	}
}

func TestPageFillsItsAllocation(t *testing.T) {
	require.Equal(t, 4096, seq.Entry{Value: zeros[:]}.Size())
}
