package main

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMixedPipelineAlternates(t *testing.T) {
	commands, switches := mixedPipeline(rand.New(rand.NewPCG(1, 0))), 0
	for i := 1; i < len(commands); i++ {
		if commands[i][0] != commands[i-1][0] {
			switches++
		}
	}
	require.InDelta(t, 32, switches, 12)
}

func TestLoadsOnOneConnectionHaveTheirOwnTable(t *testing.T) {
	n := &numbers{Bulk: make(map[string]*bulkResults)}
	for _, load := range sharedLoads {
		n.Bulk[load.row] = &bulkResults{Rounds: []pair{{30_000, 50_000}}}
	}
	require.Len(t, n.bulkTable(sharedTable), len(sharedLoads))
	page := rendered(t, n, pageFile)
	require.Contains(t, page, "| 30,000 jobs/s | 50,000 jobs/s | 0.6× |\n")
	require.NotContains(t, page, "## Recovery")
}
