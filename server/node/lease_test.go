package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
)

func TestASuspendPartsTheClocks(t *testing.T) {
	var s suspends
	at := func(mono, wall time.Duration) bool { return s.happened(replica.Time{Mono: mono, Wall: int64(wall)}) }
	at(0, time.Hour)
	require.False(t, at(time.Minute, time.Hour+time.Minute+time.Microsecond))
	require.True(t, at(time.Minute, time.Hour+time.Minute+20*time.Millisecond))
	require.False(t, at(2*time.Minute, time.Hour+2*time.Minute+20*time.Millisecond))
}
