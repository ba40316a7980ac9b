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
		never := func() bool { return false }
		ms, err := atRate(never, 5, time.Second, time.Sleep, []func(int) error{stalling})
		require.NoError(t, err)
		require.Equal(t, []float64{0, 0, 1000, 2000, 3000}, ms)

		_, err = atRate(never, 5, time.Second, time.Sleep, []func(int) error{func(int) error { return io.EOF }})
		require.ErrorIs(t, err, io.EOF)
	})
}

// exampleLatencies returns three rounds of the first load, and of a load during snapshots.
func exampleLatencies() *latencyResults {
	r := &latencyResults{origin: exampleOrigin}
	for round, ms := range []float64{9, 1, 2} {
		for i, name := range []string{diskv, waitingValkey, valkey} {
			p50 := ms * float64(i+1)
			r.Measured = append(r.Measured,
				latencies{steadyLoad{"SET", 1000, false}, round, name, p50, 2 * p50, true}, latencies{steadyLoad{"SET", 1000, true}, round, name, p50, 10 * p50, true})
		}
	}
	return r
}

func TestLatenciesAreMediansOfTheRounds(t *testing.T) {
	require.Contains(t, rendered(t, &numbers{Latency: exampleLatencies()}, pageFile), "| load | diskv | Valkey with WAITAOF | Valkey |\n|---|---|---|---|\n"+
		"| `SET`, 1,000/s | 2.0 / 4.0 | 4.0 / 8.0 | 6.0 / 12 |\n"+
		"| `SET`, 1,000/s, during snapshots | 2.0 / 20 | 4.0 / 40 | 6.0 / 60 |\n")
}
