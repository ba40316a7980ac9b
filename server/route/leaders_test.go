package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/replica"
)

func TestTheWaitForAnElectionFollowsTheTimeoutOfTheLevel(t *testing.T) {
	o := &replica.Options{ElectionTimeout: time.Second}
	require.Equal(t, 4*time.Second, electionWait(o, release.Initial))
	o.FirstElectionTimeout = 10 * time.Second
	require.Equal(t, 40*time.Second, electionWait(o, release.Initial))
	require.Equal(t, 4*time.Second, electionWait(o, release.Second))
}
