package resp_test

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestShortestDoubles(t *testing.T) {
	for _, text := range []string{
		"0", "-0", "inf", "-inf", "nan", "1.1", "-17", "0.000001", "1e-7", "0.001234567", "1.234567e-4", "1234.1234567",
		"1.23451234567e+4", "4611686018427387904", "1e+19", "12345678901230000000", "1.23456789012e+19", "5e-324",
	} {
		f, err := strconv.ParseFloat(text, 64)
		require.NoError(t, err)
		require.Equal(t, text, string(resp.AppendShortest(nil, f)))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		if f := math.Float64frombits(random.Uint64()); !math.IsNaN(f) {
			parsed, err := strconv.ParseFloat(string(resp.AppendShortest(nil, f)), 64)
			require.NoError(t, err)
			require.Equal(t, math.Float64bits(f), math.Float64bits(parsed))
		}
	}
}
