package yardstick

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// slowed returns the times of a CPU that needs so many times as long for each load.
func slowed(factors ...time.Duration) (t times) {
	for i, l := range loads {
		t[i] = factors[i] * l.reference
	}
	return t
}

// judge repeats a case that holds from a slowdown of 4 on. The loads take the given times, and then the last of them.
func judge(s *Stick, measured ...times) (verdict Slowdown, tried int) {
	measure := func() times { return measured[min(tried, len(measured)-1)] }
	verdict = s.repeat(measure, func() { tried++ }, func(s Slowdown) bool { return s.Most >= 4 })
	return verdict, tried
}

func TestASlowCPUNeedsOneTry(t *testing.T) {
	verdict, tried := judge(&Stick{slowed(2, 4, 3)}, slowed(9, 9, 9))
	require.Equal(t, Slowdown{Least: 2, Most: 4}, verdict)
	require.Equal(t, 1, tried)
}

func TestOnlyALastingDisturbanceExcusesACase(t *testing.T) {
	busy, quiet := slowed(5, 5, 5), slowed(1, 1, 1)
	verdict, tried := judge(&Stick{quiet}, busy)
	require.Equal(t, Slowdown{Least: 1, Most: 5}, verdict)
	require.Equal(t, tries, tried)

	verdict, _ = judge(&Stick{quiet}, busy, busy, quiet, busy)
	require.Equal(t, Slowdown{Least: 1, Most: 1}, verdict)
}

func TestTheLoadsTakeTimeAndNoMemory(t *testing.T) {
	took := measure(1)
	for i, l := range loads {
		require.Positive(t, took[i], l.name)
		require.Zero(t, testing.AllocsPerRun(1, func() { l.run(sharedData()) }), l.name)
	}
}

// The benchmark shows the best time of each load.
func BenchmarkLoads(b *testing.B) {
	best := measure(runs)
	for b.Loop() {
		best.improve(measure(runs))
	}
	for i, l := range loads {
		b.ReportMetric(float64(best[i].Microseconds()), "µs-"+l.name)
	}
}
