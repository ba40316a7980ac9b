package seq

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnsharedCountsTheReplacedNodes(t *testing.T) {
	entries := make([]Entry, 20_000)
	for i := range entries {
		entries[i] = Entry{Key: fmt.Appendf(nil, "%050d", i)}
	}
	old := new(Seq).Splice(0, 0, entries...)
	unshared := func(from, to Seq, effort int) int { return Unshared(&from, &to, &effort) }
	const plenty, path = 1 << 20, 4 << 10

	edited := old.Splice(7000, 7001)
	require.InDelta(t, path/2, unshared(old, edited, plenty), path/2-1)
	require.Less(t, unshared(old, edited.Splice(100, 101), plenty), 2*path)
	require.GreaterOrEqual(t, unshared(old, edited, 0), old.Bytes(), "without effort everything counts")
	require.GreaterOrEqual(t, unshared(old, new(Seq).Splice(0, 0, entries...), plenty), old.Bytes(), "equal entries in other nodes")

	lower := old.Splice(200, old.Len())
	require.InDelta(t, old.Bytes()-lower.Bytes(), unshared(old, lower, plenty), float64(old.Bytes())/20)
	require.Less(t, unshared(lower, old, plenty), path)
	require.GreaterOrEqual(t, unshared(old, Seq{}, plenty), old.Bytes())
}
