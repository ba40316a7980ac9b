package collector

import (
	"math"
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPercent(t *testing.T) {
	const mib, ample = 1 << 20, 1 << 40
	require.Equal(t, 2400, percent(0, 0, ample), "before the first collection")
	require.Equal(t, 600, percent(16*mib, 4*mib, ample), "a small heap")
	require.Equal(t, 400, percent(16*mib, 4*mib, 512*mib), "a low limit")
	require.Equal(t, 200, percent(16*mib, 4*mib, 64*mib), "a very low limit")
	require.Equal(t, 15, percent(1000*mib, 100*mib, ample), "small values")
	require.Equal(t, minPercent, percent(10_000*mib, mib, ample), "large values")
	require.Equal(t, 100, percent(1000*mib, 1000*mib, ample), "only pointers")
}

func TestOnlyASmallHeapMayMoreThanDouble(t *testing.T) {
	const mib = 1 << 20
	for live, want := range map[int64]int{0: 400, 2 * mib: 400, 8 * mib: 200, 16 * mib: 100, 1000 * mib: 100} {
		require.Equal(t, want, smallHeapPercent(live), live)
	}
}

func TestGarbageGetsHalfOfAFullHeapsRoom(t *testing.T) {
	const mib = 1 << 20
	require.Equal(t, 10, fittingPercent(1000*mib, 1200*mib))
	require.Equal(t, fullPercent, fittingPercent(1000*mib, 900*mib))
}

func TestOnlyGarbageCountsAgainstTheRoom(t *testing.T) {
	last := cycle{live: 1000, allocated: 5000}
	for live, want := range map[int64]float64{500: 1, 1000: 1, 1050: 2, 1100: maxStretch, 1200: maxStretch} {
		require.InDelta(t, want, cycle{live: live, allocated: 5100}.stretch(last), 0.01, live)
	}
}

func setting(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestConfigure(t *testing.T) {
	const target, limit = "/gc/gogc:percent", "/gc/gomemlimit:bytes"
	t.Setenv("GOGC", "100")
	t.Setenv("GOMEMLIMIT", "off")
	want, wantLimit := setting(target), setting(limit)
	Configure(1 << 40)
	require.Equal(t, want, setting(target), "the environment wins")
	require.Equal(t, wantLimit, setting(limit))

	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	Configure(math.MaxInt64 - 1)
	require.Equal(t, uint64(math.MaxInt64-1-unseenBytes-overshoot), setting(limit))
	g := NewGauge()
	before := g.Usage().Collections
	g.Collect()
	for g.Usage().Collections <= before {
		runtime.Gosched()
	}
	u := g.Usage()
	require.True(t, 0 < u.Live && u.Live < u.Capacity && u.Capacity < u.Limit, "%+v", u)
	await := func(low, high uint64) {
		for range 10_000 { // the target changes in a cleanup, some time after a collection
			runtime.GC()
			runtime.Gosched()
			if now := setting(target); low <= now && now <= high {
				return
			}
		}
		t.Fatalf("GOGC is %d, want %d to %d", setting(target), low, high)
	}
	data := make([]byte, usualRoom)
	await(90, 100)
	runtime.KeepAlive(data)
	await(2400, 2400)
}

func TestLowLimitLeavesMemoryForTheProgram(t *testing.T) {
	const programBytes = 33 << 20 // if all of it is resident
	require.Less(t, runtimeLimit(128<<20)+programBytes, int64(128<<20))
	require.Equal(t, softLimit(64<<20), runtimeLimit(64<<20))
	require.EqualValues(t, 224<<20, softLimit(256<<20))
}
