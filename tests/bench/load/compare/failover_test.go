package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailoversShowTheMedianAndTheLongestPause(t *testing.T) {
	n := &numbers{Bulk: map[string]*bulkResults{
		"failover-crash": {Rounds: []pair{{0.3, 0.01}, {0.5, 0.03}, {0.4, 0.02}}},
		"failover-hang":  {Rounds: []pair{{0.7, 0.01}, {0.6, 0.03}, {0.9, 0.02}}},
	}}
	require.Contains(t, rendered(t, n, pageFile),
		"| the leader crashes | 0.40 s | 0.50 s |\n| the leader hangs | 0.70 s | 0.90 s |\n| a planned stop | 0.020 s | 0.030 s |\n")
	require.NotContains(t, rendered(t, &numbers{}, pageFile), "## Failover")
}
