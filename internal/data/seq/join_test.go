package seq

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func countedFrom(from, n int) Seq {
	entries := make([]Entry, n)
	for i := range entries {
		entries[i].Key = fmt.Appendf(nil, "%0100d", from+i)
	}
	return new(Seq).Splice(0, 0, entries...)
}

func TestJoinKeepsTheOrderAtAnyHeights(t *testing.T) {
	sizes := []int{0, 1, 9, 10, 300, 11_000}
	for _, a := range sizes {
		for _, b := range sizes {
			left, right, want := countedFrom(0, a), countedFrom(a, b), countedFrom(0, a+b)
			joined := left.Join(&right)
			require.Equal(t, want.Bytes(), joined.Bytes())
			require.Equal(t, entriesOf([]*node{&want.root}), entriesOf([]*node{&joined.root}))
			for i := 0; i < a+b; i += 97 {
				at, _, found := joined.Search(want.At(i).Key)
				require.True(t, found && at == i, "%d and %d entries: %d", a, b, i)
			}
		}
	}
}

func TestApartSkipsWhatIsShared(t *testing.T) {
	old := countedFrom(1, 11_000)
	next := old.Splice(0, 0, Entry{Key: []byte("new")})
	next = next.Splice(next.Len()-1, next.Len())
	onlyOld, onlyNext := Apart(&old, &next)
	require.Less(t, len(onlyOld), 4*leafEntries)
	require.Len(t, onlyNext, len(onlyOld))
	require.Equal(t, "new", string(onlyNext[0].Key))
	require.Equal(t, old.At(old.Len()-1), onlyOld[len(onlyOld)-1])
}
