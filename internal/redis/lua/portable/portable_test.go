package portable

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// The results are close to those of package math, and their bits never change.
func TestResults(t *testing.T) {
	inputs := []float64{0, 1, -1, 2, -3, 0.5, 10, 64, 65, 700, -700, 1e-300, 1e6, math.Inf(1), math.Inf(-1), math.NaN()}
	random := rand.NewPCG(1, 2)
	for range 100 {
		inputs = append(inputs, math.Ldexp(float64(int64(random.Uint64())), -68+int(random.Uint64()%12)))
	}
	var digest uint64
	check := func(want, got float64, args ...any) {
		switch {
		case math.IsNaN(want):
			require.True(t, math.IsNaN(got), "%v", args)
			return
		case want != got:
			require.InEpsilon(t, want, got, 1e-12, "%v", args)
		}
		digest = digest*1099511628211 + math.Float64bits(got)
	}
	for _, x := range inputs {
		for i, f := range [][2]func(float64) float64{
			{math.Exp, Exp}, {math.Log, Log}, {math.Log10, Log10}, {math.Sin, Sin}, {math.Cos, Cos}, {math.Tan, Tan},
			{math.Asin, Asin}, {math.Acos, Acos}, {math.Atan, Atan}, {math.Sinh, Sinh}, {math.Cosh, Cosh}, {math.Tanh, Tanh},
		} {
			check(f[0](x), f[1](x), i, x)
		}
		for _, y := range inputs {
			check(math.Pow(x, y), Pow(x, y), "pow", x, y)
			check(math.Atan2(x, y), Atan2(x, y), "atan2", x, y)
		}
	}
	require.Equal(t, uint64(0x12c2d70a2b5bfd2d), digest)
}

func TestExactResults(t *testing.T) {
	for n := -22; n <= 22; n++ {
		x := float64(n)
		require.Equal(t, []float64{math.Pow10(n), x, math.Ldexp(1, 40*n), math.Abs(x)},
			[]float64{Pow(10, x), Log10(math.Pow10(n)), Pow(2, 40*x), Pow(x*x, 0.5)})
	}
}
