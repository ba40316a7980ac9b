package defrag

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStepFollowsTheLengthOfTheRounds(t *testing.T) {
	require.Equal(t, shortestStep, stepTime(longestStep, 0, false))
	require.Equal(t, time.Millisecond, stepTime(longestStep, 4*time.Millisecond, false))
	require.Equal(t, 4*time.Millisecond, stepTime(longestStep, 4*time.Millisecond, true), "short of memory, it gets half of the loop")
	require.Equal(t, longestStep, stepTime(longestStep, time.Minute, true))
	require.Equal(t, 2*shortestStep, stepTime(shortestStep, time.Minute, true))
}
