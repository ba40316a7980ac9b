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
