package shortage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

func TestFreeMemory(t *testing.T) {
	const level = release.Current
	for name, tc := range map[string]struct {
		Memory
		want int64
	}{
		"no limit":        {Memory{Used: 70}, Unlimited},
		"maxmemory":       {Memory{Used: 70, Limit: 50, BatchLimit: 100, Cap: 50}, -20},
		"values on disk":  {Memory{Used: 700, Resident: 70, Limit: 100, BatchLimit: 100, ValuesOnDisk: true}, 30},
		"both":            {Memory{Used: 700, Resident: 70, Limit: 100, BatchLimit: 100, Cap: 710, ValuesOnDisk: true}, 10},
		"a small cache":   {Memory{Used: 70, Limit: 50, BatchLimit: 100, Cap: 50, LeaderEvicts: true}, 30 + MinEvictionReserve},
		"a large cache":   {Memory{Level: level, Used: 1 << 30, Limit: 1 << 30, BatchLimit: 1 << 30, LeaderEvicts: true}, 1 << 30 / excessShare},
		"at an old level": {Memory{Used: 1 << 30, Limit: 1 << 30, BatchLimit: 1 << 30, LeaderEvicts: true}, 1 << 30 / evictionShare},
	} {
		require.Equal(t, tc.want, tc.Free(0), name)
	}
}

func TestACacheKeepsItsReserveWhileAShardMoves(t *testing.T) {
	m := memoryOf(limit + 1)
	require.True(t, m.FullForClients(0))
	m.CacheMoves = true
	require.False(t, m.FullForClients(0))
	require.True(t, m.Full(0))
}

func TestTheDrainReserveBeginsAtTheLeastOverfullSize(t *testing.T) {
	var reserve DrainReserve
	for _, step := range []struct{ used, base int64 }{
		{overfull - 1, 0},
		{overfull + 5, overfull + 5},
		{overfull + 9, overfull + 5},
		{overfull, overfull},
		{limit, 0},
	} {
		reserve.Follow(new(memoryOf(step.used)))
		require.Equal(t, step.base, reserve.base)
	}
}
