package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyGrowthDuringASnapshotOutgrowsIt(t *testing.T) {
	var p snapshotPace
	for _, step := range []struct {
		why      string
		saving   bool
		mib      int64
		outgrown bool
	}{
		{"a snapshot right after the start", true, 100, false},
		{"little growth", true, 116, false},
		{"a bulk load", true, 117, true},
		{"growth between two snapshots", false, 3200, false},
		{"a small share of much data", true, 3300, false},
		{"a larger share", true, 3301, true},
		{"the data shrinks", true, 10, false},
	} {
		p.follow(step.saving, step.mib<<20)
		require.Equal(t, step.outgrown, p.outgrown(step.mib<<20), step.why)
	}
}
