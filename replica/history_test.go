package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestCaptureNeedsAMajority(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	lead := g.leader()
	var states []*SnapshotTask
	keep := func(s *SnapshotTask) { states = append(states, s) }
	lead.r.Capture(keep)
	require.Empty(t, states)
	g.run(100 * time.Millisecond)
	now, _ := lead.r.Position()
	require.Equal(t, now, states[0].Header.Position())

	g.followers()[0].r.Capture(keep)
	g.isolate(lead)
	lead.r.Capture(keep)
	g.run(2 * time.Second)
	require.Equal(t, []*SnapshotTask{nil, nil}, states[1:])
}

// The next leader must know which snapshots in an archive may be wrong.
func TestEveryMemberLearnsOfAWrongState(t *testing.T) {
	g, _ := digested(t, 3)
	wrong := g.leader()
	require.Zero(t, wrong.r.Doubted())
	wrong.machine().commands += 100
	from := wrong.r.core.Applied()
	for n := range 2 * digestSpacing {
		g.set(fmt.Sprint("set a ", n))
	}
	doubted := make([]paxos.Slot, len(g.members))
	for range 10_000 {
		g.run(time.Millisecond)
		for i, m := range g.members {
			doubted[i] = max(doubted[i], m.r.Doubted())
		}
	}
	for i, m := range g.members {
		require.Greater(t, doubted[i], from, "member %d", i)
		require.Zero(t, m.r.Doubted(), "member %d", i)
	}
}
