package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

func TestDeletionIsRecentWithItsHoldOrItsTime(t *testing.T) {
	var d kv.Deletion
	d.First.Slot, d.Last.Slot, d.Last.Time = 10, 20, 100*time.Second
	const wallOffset = 1000
	hold := func(slot paxos.Slot, until int64) replica.Hold {
		return replica.Hold{Slot: slot, Until: until * int64(time.Second)}
	}
	for name, tc := range map[string]struct {
		holds      []replica.Hold
		keptFrom   uint64
		until, end int64 // s of log time
	}{
		"none":               {nil, 0, 0, 160},
		"of a later one":     {[]replica.Hold{hold(20, 900)}, 0, 0, 160},
		"last one before it": {[]replica.Hold{hold(0, 120), hold(9, 165), hold(15, 170)}, 10, 165, 165},
		"within it":          {[]replica.Hold{hold(10, 165), hold(15, 170)}, 11, 165, 165},
	} {
		s := replica.Status{Holds: tc.holds, UndoTime: time.Minute, WallTime: int64(wallOffset * time.Second)}
		recent := recentDeletions([]kv.Deletion{d}, &s, time.Unix(wallOffset+tc.end-1, 0))
		require.Len(t, recent, 1, name)
		require.Equal(t, tc.keptFrom, recent[0].KeptFrom, name)
		require.Equal(t, tc.until, max(recent[0].KeptUntil.Unix()-wallOffset, 0), name)
		require.Empty(t, recentDeletions([]kv.Deletion{d}, &s, time.Unix(wallOffset+tc.end, 0)), name)
	}
}
