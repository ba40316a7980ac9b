package defrag

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStepFollowsTheLengthOfTheRounds(t *testing.T) {
	require.Equal(t, shortestStep, stepTime(0, false))
	require.Equal(t, time.Millisecond, stepTime(4*time.Millisecond, false))
	require.Equal(t, 4*time.Millisecond, stepTime(4*time.Millisecond, true), "short of memory, it gets half of the loop")
	require.Equal(t, longestStep, stepTime(time.Minute, true))
}
