package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestLaggingFollowerNeedsOneMeasurementInTime(t *testing.T) {
	var p applyLag
	opts := &Options{ElectionTimeout: time.Second}
	p.hearCommit(0, 5)
	p.measure(0, opts, 5, false)
	require.True(t, p.prompt)
	p.hearCommit(0, 9)
	p.measure(0, opts, 5, false)
	late := maxLag*time.Second + 1
	for _, applied := range []paxos.Slot{8, 9} {
		p.measure(late, opts, applied, false)
		require.False(t, p.prompt)
	}
	p.measure(late, opts, 9, false)
	require.True(t, p.prompt)
}
