package anysort

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Logged commands sort with these functions, so even equal elements must end where package slices puts them.
func TestOrderIsThatOfSlices(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	byTens := func(a, b int) int { return a/10 - b/10 }
	for _, n := range []int{0, 1, 12, 13, 50, 1000} {
		numbers := random.Perm(n)
		set := make(map[int]bool)
		for _, number := range numbers {
			set[number] = true
		}
		require.Equal(t, slices.Sorted(maps.Keys(set)), Keys(set))
		require.Equal(t, slices.Sorted(slices.Values(numbers)), Copy(numbers))

		want, got := slices.Clone(numbers), slices.Clone(numbers)
		slices.SortFunc(want, byTens)
		Func(got, byTens)
		require.Equal(t, want, got)

		want, got = slices.Clone(numbers), slices.Clone(numbers)
		slices.SortStableFunc(want, byTens)
		Stable(got, byTens)
		require.Equal(t, want, got)
	}
}
