package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLeaderSpeaksForAHungMemberWithoutAReport(t *testing.T) {
	leader := &Facts{Progress: (&reader{fields: map[string]string{"place1_stalled": "1"}}).progress()}
	require.Equal(t, Hung, Stall(1, nil, leader))
	require.Empty(t, Stall(2, nil, leader))
	require.Empty(t, Stall(1, new(Facts), leader), "its own word is newer")
}

func TestProgressOfACopy(t *testing.T) {
	for text, c := range map[string]Copy{
		"copies a snapshot: 0.0 KiB of 4.0 GiB (0 %)":                                {0, 4 << 30, 0},
		"copies a snapshot: 1.0 GiB of 4.0 GiB (25 %), 32.0 MiB/s, about 1m36s left": {1 << 30, 4 << 30, 32 << 20},
		"loads a snapshot of 4.0 GiB":                                                {4 << 30, 4 << 30, 32 << 20},
	} {
		require.Equal(t, text, c.String())
	}
}
