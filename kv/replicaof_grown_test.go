package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

func TestAFullCopyTakesAFilterBeyondTheWorkingMemory(t *testing.T) {
	loads := func(level release.Level, limit int64) bool {
		f := newFollower(t)
		f.store.RaiseLevel(level)
		f.store.LimitMemory(limit)
		f.store.LimitWorkingMemory(256 << 10)
		f.beginCopy()
		return f.apply(f.next(upstream.Step{Kind: upstream.Load}, "BF.RESERVE f 0.01 1000000")) == stepDone
	}
	require.True(t, loads(release.GrownValues, 8<<20))
	require.False(t, loads(release.GrownValues, 1<<20))
	require.False(t, loads(release.Third, 8<<20))
}
