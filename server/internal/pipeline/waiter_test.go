package pipeline

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLongWaitsEndTogetherAndNeverEarly(t *testing.T) {
	for now := time.Millisecond; now <= timeoutGrid; now += time.Millisecond {
		require.Equal(t, time.Second+timeoutGrid, now+onGrid(now, time.Second))
		require.Equal(t, 100*time.Millisecond, onGrid(now, 100*time.Millisecond))
	}
}
