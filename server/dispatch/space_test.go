package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStubbornWritesLeaveTheSpaceForDeletions(t *testing.T) {
	t.Parallel()
	const least, write = 256 << 20, 20_000
	var s logSpace
	for free := int64(30 << 20); free > 0 && free < 40<<20; {
		s.measured(free, least)
		require.Greater(t, s.left().ForDeletions, int64(8<<20))
		if s.left().ForWrites < write && s.passedBefore == 0 {
			require.InDelta(t, maxForDeletions, free, 2*write, "writes get all the other space")
			return
		}
		for s.left().ForWrites >= write {
			s.passed += write
			free -= write
		}
	}
	require.Fail(t, "the disk has filled")
}
