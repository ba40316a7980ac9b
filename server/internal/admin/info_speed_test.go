package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

func TestRealTimeOfTheLimit(t *testing.T) {
	for _, level := range []release.Level{release.Floor, release.Current} {
		var m speedometer
		clock, step := time.Unix(1, 0), 2*sampleLimit
		now := func() time.Time {
			clock = clock.Add(step)
			return clock
		}
		took, err := m.realTime(10*time.Second, level, now)
		require.NoError(t, err)
		require.Equal(t, 20*time.Second, took)

		step = 0
		took, err = m.realTime(time.Second, level, now)
		require.NoError(t, err)
		require.Equal(t, 2*time.Second, took, "a recent measurement serves again")
	}
	require.False(t, selects([]string{"everything", "all", "default"}, "speed"))
}
