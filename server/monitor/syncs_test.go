package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOldSyncsAreNotRecent(t *testing.T) {
	var m Metrics
	for _, took := range []time.Duration{time.Second, time.Millisecond} {
		for range syncWindow {
			m.ObserveSync(took, 1, 1)
		}
		require.InEpsilon(t, took, m.Syncs().P99, 0.125)
	}
	require.EqualValues(t, 2*syncWindow, m.Syncs().Count)
}
