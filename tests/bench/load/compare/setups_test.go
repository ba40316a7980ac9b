package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOtherSetupsHaveTheirOwnTable(t *testing.T) {
	n := &numbers{Bulk: make(map[string]*bulkResults)}
	for _, s := range []setup{behindProxy, onSlowDisks, besideEverysec} {
		n.Bulk[s.name+"-clients"] = &bulkResults{Rounds: []pair{{40_000, 100_000}}}
		n.Bulk[s.name+"-mixed"] = &bulkResults{Rounds: []pair{{30_000, 50_000}}}
	}
	require.Len(t, n.bulkTable(setupsTable), len(n.Bulk))
	require.Contains(t, rendered(t, n, pageFile), "| through the proxy: pipelines of 100 | 30,000 commands/s | 50,000 commands/s | 0.6× |\n")
	require.Contains(t, rendered(t, n, readmeFile), "diskv reaches **0.4×** with 64 clients")
}
