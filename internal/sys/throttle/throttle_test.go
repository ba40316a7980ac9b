package throttle

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWorkRestsOnlyBesideActivity(t *testing.T) {
	const work = 10 * time.Millisecond
	p := pacer{activity: new(Activity)}
	for _, count := range []*atomic.Uint64{&p.activity.Uint64, &p.activity.Commit} {
		count.Add(1)
		for range calmAfter / work {
			require.Equal(t, restFor*work, p.rest(work))
		}
		require.Zero(t, p.rest(work))
		require.Zero(t, p.rest(work))
	}
	p.activity.Syncing.Store(true)
	require.Equal(t, longestRest, p.rest(time.Second), "the work holds up the log")
	require.Equal(t, longestRest, new(pacer).rest(time.Hour), "without a count")
}

func TestHurriedWorkNeverRests(t *testing.T) {
	p := pacer{activity: new(Activity)}
	p.activity.Syncing.Store(true)
	require.Positive(t, p.rest(restAfter))
	p.activity.Hurried.Store(true)
	require.Zero(t, p.rest(restAfter))
}
