package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStolenTimeMeansPauses(t *testing.T) {
	begin := watchSteal()
	require.True(t, begin.known)
	after := func(stolen float64) stealWatch {
		return stealWatch{begun: begin.begun.Add(10 * time.Second), stolen: begin.stolen + stolen, known: true}
	}
	require.True(t, begin.unpausedUntil(after(0.02)))
	require.False(t, begin.unpausedUntil(after(0.1)))
	require.False(t, begin.unpausedUntil(stealWatch{begun: after(0).begun}))
}

func TestPagesHaveNoP99OfAPausedMachine(t *testing.T) {
	n := &numbers{Latency: exampleLatencies(), Bulk: map[string]*bulkResults{
		"rejoin-latency": {origin: exampleOrigin, Rounds: []pair{{16, 4}}},
		"restart":        {Rounds: []pair{{1, 2}}},
	}}
	for i, l := range n.Latency.Measured {
		n.Latency.Measured[i].Unpaused = !l.Saving || l.System != valkey || l.Round == 0
	}
	page := rendered(t, n, pageFile)
	require.Contains(t, page, "| `SET`, 1,000/s | 2.0 / 4.0 | 4.0 / 8.0 | 6.0 / 12 |\n| `SET`, 1,000/s, during snapshots | 2.0 / 20 | 4.0 / 40 | 6.0 / – |\n")
	require.NotContains(t, page, "during a recovery")

	n.Bulk["rejoin-latency"].Unpaused = true
	require.Contains(t, rendered(t, n, pageFile), "during a recovery | 16 ms |")

	for i := range n.Latency.Measured {
		n.Latency.Measured[i].Unpaused = false
	}
	page = rendered(t, n, pageFile)
	require.Contains(t, page, "| `SET`, 1,000/s | 2.0 | 4.0 | 6.0 |\n")
	require.NotContains(t, page, "A dash")
}
