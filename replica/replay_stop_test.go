package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A member drops its state when it has waited too long for a value. That wait must not count from before its start.
func TestBacklogOfAStoppedReplayWaitsFromTheStart(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	stop := m.r.Applied() + 1
	g.set("poke c new")
	g.set("set d new")
	g.set("set e new")

	machine := g.wrap(newTestMachine()).(*coldMachine)
	machine.disk.Put("c", "old").Rot()
	r, err := New(Config{Options: g.opts, Identity: m.identity, Addresses: m.founders(), Machine: machine, Rand: m.r.rand, StopReplayAt: stop})
	require.NoError(t, err)
	defer r.Close()
	for _, rec := range m.log {
		require.NoError(t, r.Replay(rec))
	}
	require.Less(t, r.Applied(), stop)

	r.Start(Time{Mono: time.Hour, Wall: m.time().Wall})
	r.Output()
	require.True(t, r.Paused())
	require.Equal(t, time.Hour, r.values.missedAt)
}
