package value

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFirstPageIsThatOfAFullSort(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		cursor, count := rnd.Uint64N(1<<31), 1+rnd.IntN(40)
		spread := 1 + rnd.Uint64N(1<<31)>>rnd.IntN(32) // narrow ones repeat hashes, or miss the likely end
		lowest := cursor + rnd.Uint64N(1<<32-cursor-spread+1)
		order := make([]uint64, rnd.IntN(120))
		for i := range order {
			order[i] = (lowest+rnd.Uint64N(spread))<<32 | uint64(i)
		}
		want := slices.Clone(order)
		slices.Sort(want)
		end := min(count, len(want))
		for end < len(want) && want[end]>>32 == want[end-1]>>32 {
			end++
		}
		page, next := firstPage(order, cursor, int64(count))
		require.Equal(t, want[:end], page)
		require.Equal(t, append(want, 0)[end]>>32, next)
	}
}
