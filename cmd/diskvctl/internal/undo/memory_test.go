package undo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
)

func TestTheRestOfABacklogFitsBesideTheDraftOfAKilledRun(t *testing.T) {
	const backlog, drafted = 200 << 20, 50 << 20
	var facts health.Facts
	facts.Values.On = true
	facts.Memory.Room = 64 << 20
	data := demand{peak: backlog - drafted, sparable: backlog - 1<<20}.data()
	require.Greater(t, facts.FreeFor(data.Memory, data.Sparable), data.Memory)
}
