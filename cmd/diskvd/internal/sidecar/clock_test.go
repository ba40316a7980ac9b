package sidecar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimeAdvancesWhateverTheWallClockDoes(t *testing.T) {
	var c clock
	for _, step := range []struct {
		event                 string
		monotonic, wall, want time.Duration // in seconds
	}{
		{"a second passes", 1, 1, 1},
		{"the clock is set forward", 2, 3602, 3602},
		{"it is corrected", 3, 3, 3603},
		{"a second passes", 4, 4, 3604},
		{"it is set back", 5, -995, 3605},
		{"the machine sleeps for a minute", 6, -934, 3666},
	} {
		require.Equal(t, step.want*1e9, c.read(step.monotonic*1e9, step.wall*1e9), step.event)
	}
}
