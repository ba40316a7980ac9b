package archive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestLargeSnapshotsAreRarer(t *testing.T) {
	h := &History{Snapshots: []Object{{Last: Point{Slot: 1}, Size: largeSnapshot}}}
	for i := range 2 * maxLogSegments { // 55 hours
		p := Point{paxos.Slot(i + 2), time.Unix(int64(1+10*i), 0)}
		h.Segments = append(h.Segments, Object{First: p, Last: p})
	}
	w := NewWriter(Options{Retention: 7 * 24 * time.Hour})
	require.True(t, w.logTooLong(h))
	h.Snapshots[0].Size *= 3
	require.False(t, w.logTooLong(h))
	w.SetRetention(4 * 24 * time.Hour)
	require.True(t, w.logTooLong(h), "the retention deletes only up to a snapshot")
}
