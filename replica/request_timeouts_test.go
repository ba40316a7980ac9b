package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStandstillsDelayATimeoutButDoNotPreventIt(t *testing.T) {
	const timeout = 100 * time.Millisecond
	g := formed(t, 3, Options{RequestTimeout: timeout, ElectionTimeout: time.Second})
	for _, m := range g.members {
		m.r.machine = resolve(&numberingMachine{testMachine: m.machine()})
	}
	g.run(time.Second)
	lead, follower := g.leader(), g.followers()[0]
	g.isolate(lead)
	lead.propose("set a 1")
	follower.submit("set b 1")
	standStill := func() {
		g.now += timeout
		g.run(time.Millisecond)
	}
	for range 3 {
		standStill()
	}
	require.Empty(t, lead.replies)
	require.Empty(t, follower.replies)

	lead.propose("set late 1")
	standStill()
	require.Equal(t, Unknown, lead.outcome("set a 1"))
	require.Equal(t, NoLeader, follower.outcome("b"))
	standStill()
	require.Zero(t, lead.outcome("set late 1"), "each request counts its own standstills")
}
