package seq

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPrefixDoesNotDependOnTheShape(t *testing.T) {
	var entries []Entry
	var encoded []byte
	var single Seq
	for i := range 400 {
		e := Entry{Key: fmt.Append(nil, i), Value: make([]byte, i)}
		entries = append(entries, e)
		encoded = e.Append(encoded)
	}
	for i := len(entries) - 1; i >= 0; i-- {
		single = single.Splice(0, 0, entries[i])
	}
	for _, s := range []Seq{single, new(Seq).Splice(0, 0, entries...)} {
		for size := 1; size <= len(encoded); size += 997 {
			prefix := s.AppendPrefix(nil, size)
			require.Equal(t, encoded[:size], prefix)
			require.True(t, s.HasPrefix(prefix))
			prefix[size-1]++
			require.False(t, s.HasPrefix(prefix))
		}
		require.True(t, s.HasPrefix(encoded))
		require.False(t, s.HasPrefix(append(s.AppendPrefix(nil, s.Bytes()), 0)))
	}
	require.True(t, new(Seq).HasPrefix(nil))
}
