package piece

import (
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMoverEmptiesSparsePages(t *testing.T) {
	all := make([]Piece, 40_000)
	for i := range all {
		all[i] = New(1, []byte(strconv.Itoa(100_000+i)), 90, int64(i%2)).Stamp(uint64(i) << (i % 3 * 20))
		copy(all[i].Value(), all[i].Key())
	}
	var kept []Piece
	for i := 0; i < len(all); i += 5 {
		kept = append(kept, all[i])
	}
	clear(all)
	runtime.GC()
	pages := func() int {
		used := map[uintptr]bool{}
		for _, p := range kept {
			used[p.address()/pageBytes] = true
		}
		return len(used)
	}
	before, large := pages(), New(0, nil, maxValue+1, 0).Stamp(1)
	m := NewMover(slices.Values(append(slices.Clone(kept), large)))
	require.False(t, m.Moves(large))
	for i, p := range kept {
		if m.Moves(p) {
			kept[i] = m.Copy(p)
			require.Equal(t, contentOf(p), contentOf(kept[i]))
		}
	}
	require.Less(t, pages(), before/2)
}

func TestFullPagesStay(t *testing.T) {
	sparse := func(pages ...page) (marked []int) {
		var all []*page
		for i := range pages {
			all = append(all, &pages[i])
		}
		markSparse(all)
		for i, p := range pages {
			if p.sparse {
				marked = append(marked, i)
			}
		}
		return marked
	}
	of := func(size, pieces uint16) page { return page{size: size, pieces: pieces} }
	require.Empty(t, sparse(of(128, 63), of(128, 63), of(128, 1), of(48, 1), of(0, 1), of(0, 1)))
	require.Equal(t, []int{1}, sparse(of(128, 40), of(128, 23), of(128, 63)))
}
