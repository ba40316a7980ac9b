package seq

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverwrittenBytesReachNoSharedOrUndoneVersion(t *testing.T) {
	for _, size := range []int{1, 5, 200} {
		rnd := rand.New(rand.NewPCG(1, 2))
		var e Editor
		page := Entry{Value: make([]byte, 400)}
		live := version{new(Seq).Splice(0, 0, slices.Repeat([]Entry{page}, size)...), slices.Repeat([]*Entry{&page}, size)}
		var shared []version
		for turn := range 200 {
			before := live.clone()
			for range rnd.IntN(40) + maxKept/patchBytes*2*(turn/199)*(size/200) {
				i, at := rnd.IntN(size), rnd.IntN(len(page.Value))
				if live.model[i] == before.model[i] {
					live.model[i] = &Entry{Value: slices.Clone(live.model[i].Value)}
				}
				live.model[i].Value[at]++
				if turn < 199 && rnd.IntN(10) == 0 {
					e.Splice(&live.Seq, i, i+1, *live.model[i])
				} else {
					*e.Byte(&live.Seq, i, at)++
				}
			}
			require.LessOrEqual(t, len(e.patches), maxKept/patchBytes+1)
			if turn%4 == 3 {
				e.Undo()
				live = before
			} else {
				e.Recycle()
			}
			require.True(t, live.whole(), "turn %d", turn)
			if turn%15 == 0 {
				e.Share()
				shared = append(shared, live.clone())
			}
		}
		for _, v := range shared {
			require.True(t, v.whole())
			checkNode(t, &v.root)
		}
	}
}

func TestEqualValuesFindsEachDifference(t *testing.T) {
	const n = 150
	a := new(Seq).Splice(0, 0, slices.Repeat([]Entry{{Value: make([]byte, 400)}}, n)...)
	for i := range n {
		b := a.Splice(i, i+1, Entry{Value: []byte("other")})
		b = b.Splice(0, 0, Entry{})
		require.False(t, EqualValues(&a, 0, &b, 1, n))
		require.True(t, EqualValues(&a, 0, &b, 1, i))
		require.True(t, EqualValues(&a, i+1, &b, i+2, n-i-1))
	}
}
