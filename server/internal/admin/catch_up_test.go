package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server/route"
)

func TestAVainWaitSparesOnlyThoseOfTheSameOutage(t *testing.T) {
	var outage, healed, nextOutage route.View
	healed.Known = true
	nextOutage.LeaderSince = 2 * time.Second
	w := &vainWait{endedAt: time.Second, view: &outage}
	require.True(t, w.spares(3*time.Second, &outage))
	require.False(t, w.spares(time.Second+leaderlessPause, &outage))
	require.False(t, w.spares(3*time.Second, &healed))
	require.False(t, w.spares(3*time.Second, &nextOutage))
}
