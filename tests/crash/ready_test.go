package crash

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

// After the leader's death, the followers still regard it as the leader for
// about a second. They must not report ready during that time.
func TestReadyMemberHasALiveLeader(t *testing.T) {
	t.Parallel()
	g := newGroupWith(t, process.Options{Size: 3})
	leader := leaderOf(t, g)
	require.NoError(t, leader.Kill())
	for _, m := range g.Members {
		if m == leader {
			continue
		}
		require.NoError(t, m.Ready(patiently(t)))
		info, err := m.Info()
		require.NoError(t, err)
		require.NotEqual(t, strconv.Itoa(leader.Index), info["leader"])
	}
}
