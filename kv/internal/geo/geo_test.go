package geo

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryScoreIsAValidPoint(t *testing.T) {
	for _, score := range []float64{0, 0.5, -1, 1 << 52, 1 << 63, 1 << 64, -1e300, math.Inf(1), math.Inf(-1)} {
		require.True(t, At(score).Valid(), score)
	}
}

// The checksum belongs to the log format: members must agree on every bit.
func TestAreasFindTheirPointsOnEveryProcessor(t *testing.T) {
	rnd, sum := rand.NewPCG(1, 2), crc32.NewIEEE()
	for i := range 5000 {
		cell := rnd.Uint64() >> 12
		score := float64(cell ^ rnd.Uint64()>>(12+i%52))
		a, p := Area{Centre: At(float64(cell)), Box: i%3 == 0}, At(score)
		require.Equal(t, uint64(score), uint64(p.Score()))
		a.East = Distance(a.Centre, p)
		a.North = a.East
		distance, inside := a.Contains(p)
		require.True(t, inside || a.Box)
		require.True(t, !inside || a.Near(p), "%v %v", a, p)
		if inside && distance < 300e3 {
			require.True(t, slices.ContainsFunc(a.Spans(), func(s Span) bool { return s.From <= score && score < s.To }), "%v %v", a, p)
		}
		fmt.Fprint(sum, p, distance, leastDistance(a.Centre, p), a.Spans())
	}
	require.Equal(t, uint32(0x9512afef), sum.Sum32())
}

func TestTheUpperBoundIsNeverBelowADistance(t *testing.T) {
	rnd := rand.NewPCG(3, 4)
	for i := range 20000 {
		cell := rnd.Uint64() >> 12
		p, q := At(float64(cell)), At(float64(cell^rnd.Uint64()>>(12+i%53)))
		distance := Distance(p, q)
		require.GreaterOrEqual(t, mostDistance(p, q), distance, "%v %v", p, q)
		if distance < 100e3 && math.Abs(p.Latitude) < 60 {
			require.True(t, (&Area{Centre: p, East: 1.01 * distance}).WellInside(q), "%v %v", p, q)
		}
	}
}
