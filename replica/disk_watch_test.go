package replica

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestASlowDiskUnderLoadDoesNotHang(t *testing.T) {
	var w diskWatch
	const latency = diskHangsAfter - time.Second
	w.logged(0, 1)
	for sync := uint64(1); sync < 10; sync++ {
		now := time.Duration(sync) * latency
		w.logged(now, sync+1)
		require.NoError(t, w.fault(now))
		require.False(t, w.beginProbe(now))
		w.durable(now, sync)
	}
	require.Error(t, w.fault(9*latency+diskHangsAfter))
}

func TestAProbeJudgesAnIdleDisk(t *testing.T) {
	var w diskWatch
	now := diskProbeInterval
	require.False(t, w.beginProbe(now-1))
	require.True(t, w.beginProbe(now))
	now += diskHangsAfter
	require.False(t, w.beginProbe(now), "one at a time")
	require.ErrorIs(t, w.fault(now), errDiskHangs)
	w.endProbe(now, syscall.EROFS)
	require.ErrorIs(t, w.fault(now), syscall.EROFS)
	w.endProbe(now, syscall.ENOSPC)
	require.NoError(t, w.fault(now))
}

func TestALongCommandLeavesNoMemberBehind(t *testing.T) {
	var appliedHistory appliedHistory
	for now := time.Duration(0); now < time.Minute; now += 100 * time.Millisecond {
		appliedHistory.tick(now, 7)
	}
	for now := time.Minute; now < time.Minute+9*time.Second; now += 100 * time.Millisecond {
		appliedHistory.tick(now, 1000)
		require.EqualValues(t, 7, appliedHistory.due())
	}
	appliedHistory.tick(time.Minute+9*time.Second, 1000)
	appliedHistory.tick(time.Minute+10*time.Second, 1000)
	require.EqualValues(t, 1000, appliedHistory.due())
}
