package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// crowdedLeader returns a leader that has just served 16 clients.
func crowdedLeader(t *testing.T) (*rig, *member) {
	t.Helper()
	g := formed(t, 3, Options{GatherTime: 2 * time.Millisecond})
	l := g.leader()
	var commands []string
	for i := range 16 {
		commands = append(commands, fmt.Sprintf("k%d=1", i))
	}
	l.propose(commands...)
	g.run(10 * time.Millisecond)
	return g, l
}

func TestHeldBatchLeavesAtTheRequestedTick(t *testing.T) {
	g, l := crowdedLeader(t)
	l.propose("a=1", "b=1")
	l.propose("c=1")
	g.settle()
	require.Zero(t, l.outcome("a=1"))
	wait := l.r.NextTick(time.Second) - l.time().Mono
	require.LessOrEqual(t, wait, 2*time.Millisecond)
	g.now += wait
	l.r.Tick(l.time())
	l.carryOut()
	g.settle()
	require.Equal(t, Done, l.outcome("a=1"))
	require.Equal(t, l.replies["a=1"].Slot, l.replies["c=1"].Slot)
}

func TestLonePipelineIsNotHeld(t *testing.T) {
	g, l := crowdedLeader(t)
	l.r.Propose("first", []byte("a=1"))
	l.r.ProposeNext("second", []byte("b=1"))
	l.carryOut()
	g.settle()
	require.Equal(t, Done, l.outcome("second"))
}
