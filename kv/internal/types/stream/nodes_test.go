package stream_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/kvtest"
)

// The numbers are those of Valkey 9.1: the greatest length of the stream, and the sum of its lengths after each addition.
func TestApproximateTrimmingKeepsAsManyEntriesAsRedis(t *testing.T) {
	lengths := func(level release.Level, fields func(i int) string) (longest, sum int64) {
		m := kvtest.New(t)
		m.Store.RaiseLevel(level)
		for i := 1; i <= 400; i++ {
			m.Do(fmt.Sprintf("XADD s MAXLEN ~ 20 %d-0 %s", 1000+7*i, fields(i)))
			n := kvtest.Read(t, []byte(m.Do("XLEN s"))).Int
			longest, sum = max(longest, n), sum+n
		}
		return longest, sum
	}
	growing := func(i int) string {
		if i <= 30 {
			return "data x"
		}
		return "data " + strings.Repeat("x", 5000)
	}
	mixed := func(i int) string {
		if i%3 == 0 {
			return fmt.Sprint("event added jobId ", i)
		}
		return fmt.Sprintf("event completed jobId %d returnvalue '%s'", i, strings.Repeat("x", i*37%700))
	}
	for name, c := range map[string]struct {
		fields       func(int) string
		longest, sum int64
	}{
		"tiny":    {func(int) string { return "f v" }, 119, 25900},
		"equal":   {func(int) string { return "data " + strings.Repeat("x", 300) }, 32, 10078},
		"growing": {growing, 49, 8245},
		"mixed":   {mixed, 36, 10446},
	} {
		longest, sum := lengths(release.MeasuredNodes, c.fields)
		require.Equal(t, []int64{c.longest, c.sum}, []int64{longest, sum}, name)
	}
	longest, _ := lengths(release.Fourth, growing)
	require.EqualValues(t, 119, longest, "an old log takes the size of the oldest entry for all")
}
