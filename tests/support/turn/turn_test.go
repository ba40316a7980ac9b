package turn

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsecutiveTurnsTakeEachCaseOnce(t *testing.T) {
	const cases, n = 800, 8
	taken := map[string]int{}
	for number := 1000; number < 1000+n; number++ {
		t.Setenv("TURN", strconv.Itoa(number))
		size := 0
		for i := range cases {
			if name := "TestCase" + strconv.Itoa(i); Takes(name, n) {
				taken[name]++
				size++
			}
		}
		require.InDelta(t, cases/n, size, cases/n/3)
	}
	require.Len(t, taken, cases)
	for name, times := range taken {
		require.Equal(t, 1, times, name)
	}
}

func TestEverythingRunsWithoutANumber(t *testing.T) {
	for _, text := range []string{"", "all"} {
		t.Setenv("TURN", text)
		for i := range 10 {
			require.True(t, TakesIndex(i, 10))
		}
	}
	t.Setenv("TURN", "some")
	require.PanicsWithValue(t, `TURN="some": give a whole number, or all`, func() { Number() })
}
