package replica

import (
	"testing"
	"time"

	"diskv/paxos"

	"github.com/stretchr/testify/require"
)

func TestLeaderWithoutItsArchiveYieldsEverMoreSlowly(t *testing.T) {
	p, now := optionReports{resources: &Resources{CannotArchive: true}, out: new(outbox)}, time.Second
	for _, patience := range []time.Duration{yieldPatience * time.Second, 2 * yieldPatience * time.Second} {
		require.False(t, p.shouldYield(now, time.Second, true))
		now += patience
		require.False(t, p.shouldYield(now-1, time.Second, true))
		require.True(t, p.shouldYield(now, time.Second, true))
		p.yielded(now)
	}
}

func TestFlagsOfASurvivorAreNotThoseOfItsGroup(t *testing.T) {
	var p optionReports
	p.of[0].known, p.of[1].known = true, true
	alone, partner := paxos.Only(0), paxos.Only(1)
	require.Len(t, p.appendFlags(nil, 0, &paxos.Membership{Voters: alone}), 1)
	require.Empty(t, p.appendFlags(nil, 0, &paxos.Membership{Voters: alone, Joining: partner}))
	require.Len(t, p.appendFlags(nil, 0, &paxos.Membership{Voters: alone | partner}), 2)
}
