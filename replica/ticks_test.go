package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const tickInterval = 10 * time.Millisecond

// runAsAsked lets time pass, with only the ticks that the members ask for and those that come with
// messages. It returns the number of the former for each member.
func (g *rig) runAsAsked(d time.Duration) map[*member]int {
	ticks := map[*member]int{}
	for end := g.now + d; g.now < end; {
		g.now += time.Millisecond
		for _, m := range g.members {
			if m.r != nil && m.r.NextTick(tickInterval) <= g.now {
				ticks[m]++
				m.r.Tick(m.time())
				m.carryOut()
			}
		}
		for _, e := range g.network {
			if m := g.members[e.To]; m.r != nil {
				m.r.Tick(m.time())
			}
		}
		g.settle()
	}
	return ticks
}

func TestIdleGroupTicksOnlyForHeartbeats(t *testing.T) {
	g := formed(t, 3, Options{IdleHeartbeat: time.Second})
	leader := g.leader()
	g.set("set a 1")
	require.LessOrEqual(t, leader.r.NextTick(tickInterval), g.now+tickInterval, "the followers have yet to learn of the slot")
	g.runAsAsked(time.Second)
	g.requireConverged()

	ticks := g.runAsAsked(3 * time.Second)
	require.Same(t, leader, g.leader())
	require.Equal(t, 30, ticks[leader], "three in an election timeout")
	for _, m := range g.followers() {
		require.LessOrEqual(t, ticks[m], 10)
	}

	g.followers()[0].crash()
	g.set("set a 2")
	g.runAsAsked(time.Second)
	require.Equal(t, 60, g.runAsAsked(3 * time.Second)[leader], "one in 50 ms while a member lags")
}

func TestIdleFollowersElectInTime(t *testing.T) {
	g := formed(t, 3, Options{})
	g.runAsAsked(time.Second)
	g.leader().crash()
	g.runAsAsked(600 * time.Millisecond) // two election timeouts
	require.NotNil(t, g.leader())
}

func TestChoresWaitForTheirTimeOrForAnotherLeader(t *testing.T) {
	g := formed(t, 3, Options{})
	g.runAsAsked(settlingTime)
	old := g.leader()
	tickAfter := func(d time.Duration) (didChores bool) {
		g.now += d
		old.r.Tick(old.time())
		old.carryOut()
		return old.r.chores.next == old.time().Mono+choreInterval
	}
	require.True(t, tickAfter(choreInterval))
	require.False(t, tickAfter(choreInterval/2))
	require.True(t, tickAfter(choreInterval/2))

	old.r.core.TransferLeadership()
	old.carryOut()
	g.settle()
	require.NotSame(t, old, g.leader())
	require.True(t, tickAfter(time.Microsecond))
	require.True(t, tickAfter(time.Microsecond), "the group has not settled")
}
