package piece

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse)
}

func TestMoverEmptiesSparseSpans(t *testing.T) {
	for _, size := range []int{90, 700, 1700, 3000, 5000, 9000} {
		empty := heapInUse()
		all := make([]Piece, 8<<20/size)
		for i := range all {
			all[i] = New(1, []byte(strconv.Itoa(100_000+i)), size, int64(i%2)).Stamp(uint64(i) << (i % 3 * 20))
			copy(all[i].Value(), all[i].Key())
			all[i].Access()[0] = byte(i)
		}
		var kept []Piece
		for i := 0; i < len(all); i += 7 {
			kept = append(kept, all[i])
		}
		clear(all)
		before := heapInUse() - empty
		m := NewMover()
		for _, p := range kept {
			require.Equal(t, p, m.Piece(p, nil))
		}
		require.Positive(t, m.Plan())
		for i, p := range kept {
			kept[i] = m.Piece(p, nil)
			require.True(t, kept[i].Slot() == p.Slot() && string(kept[i].Access()) == string(p.Access()))
			if i%50 == 0 { // the garbage of a comparison would fill the gaps
				require.Equal(t, contentOf(p), contentOf(kept[i]))
			}
		}
		require.Less(t, heapInUse()-empty, before*3/5, "values of %d bytes", size)
		runtime.KeepAlive(kept)
	}
}

func TestFullSpansStay(t *testing.T) {
	sparse := func(spans ...span) (marked []int) {
		m := NewMover()
		for i := range spans {
			m.used = append(m.used, &spans[i])
		}
		m.Plan()
		for i, s := range spans {
			if s.sparse {
				marked = append(marked, i)
			}
		}
		return marked
	}
	of := func(size, objects uint16) span { return span{size: size, objects: objects} }
	require.Empty(t, sparse(of(128, 63), of(128, 63), of(128, 1), of(48, 1)))
	require.Equal(t, []int{1}, sparse(of(128, 40), of(128, 23), of(128, 63)))
}
