package bitmap

import (
	"math"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryRange(t *testing.T) {
	b := []byte("\x5a\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff\xff\xff\xff\xff\xfd")
	n := 8 * int64(len(b))
	for from := int64(-2); from < n+2; from++ {
		want := [3]int64{-1, -1, 0} // the first zero, the first one, the count
		for to := from; to < n+2; to++ {
			require.Equal(t, want, [3]int64{Find(b, from, to, false), Find(b, from, to, true), Count(b, from, to)})
			if to >= 0 && to < n {
				bit := Integer{Bits: 1}.Get(b, to)
				if want[2] += bit; want[bit] < 0 {
					want[bit] = to
				}
			}
		}
	}
}

func TestCountOfLongRanges(t *testing.T) {
	b := make([]byte, 200)
	for i := range b {
		b[i] = byte(i * i * i / 7)
	}
	want := int64(0)
	for to := int64(11); to < 8*int64(len(b)); to++ {
		require.Equal(t, want, Count(b, 11, to))
		want += Integer{Bits: 1}.Get(b, to)
	}
}

func TestIntegersAtTheirLimits(t *testing.T) {
	for kind, limits := range map[Integer][2]int64{
		{1, false}: {0, 1}, {1, true}: {-1, 0}, {9, false}: {0, 511}, {9, true}: {-256, 255},
		{63, false}: {0, math.MaxInt64}, {64, true}: {math.MinInt64, math.MaxInt64},
	} {
		b := make([]byte, 9)
		for _, v := range limits {
			kind.Set(b, 5, v)
			require.Equal(t, v, kind.Get(b, 5))
			for _, n := range []int64{math.MinInt64, -511, -1, 0, 1, 511, math.MaxInt64} {
				sum := new(big.Int).Add(big.NewInt(v), big.NewInt(n))
				want := limits[max(sum.Sign(), 0)]
				if sum.IsInt64() {
					want = min(max(sum.Int64(), limits[0]), limits[1])
				}
				got, exact := kind.Add(v, n)
				require.Equal(t, want, got)
				require.Equal(t, sum.Cmp(big.NewInt(want)) == 0, exact)
			}
		}
	}
}
