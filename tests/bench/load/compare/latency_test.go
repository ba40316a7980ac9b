package main

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStallCountsForEachRequestThatItDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalling := func(i int) error {
			if i == 1 {
				time.Sleep(3 * time.Second)
			}
			return nil
		}
		ms, err := atRate(5, time.Second, time.Sleep, []func(int) error{stalling})
		require.NoError(t, err)
		require.Equal(t, []float64{0, 0, 1000, 2000, 3000}, ms)

		_, err = atRate(5, time.Second, time.Sleep, []func(int) error{func(int) error { return io.EOF }})
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestLatenciesAreMediansOfTheRounds(t *testing.T) {
	r := &latencyResults{origin: exampleOrigin}
	for round, ms := range []float64{9, 1, 2} {
		r.Measured = append(r.Measured, latencies{steadyLoads[0], round, diskv, ms, 2 * ms}, latencies{steadyLoads[0], round, valkey, 3 * ms, 4 * ms})
	}
	page, err := (&numbers{Latency: r}).page()
	require.NoError(t, err)
	require.Contains(t, string(page), "| SET | 1,000 | 2.0 | 4.0 | 6.0 | 8.0 |\n")
}
