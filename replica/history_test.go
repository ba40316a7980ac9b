package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
