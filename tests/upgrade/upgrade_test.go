// Package upgrade runs two builds of diskvd in one group: the baseline, built from its
// commit, and the present one.
package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
	"diskv/tests/process/workload"
)

// TestRollingUpgradeAndRollBack replaces the program of one member after the other, from the
// baseline to the present build, back, and forward again. Clients write all the time: no write
// fails, and none is lost.
func TestRollingUpgradeAndRollBack(t *testing.T) {
	process.SkipIfShort(t)
	old := buildBaseline(t)
	present, err := process.Binary()
	require.NoError(t, err)
	g := process.StartGroup(t, process.Options{Binary: old})
	load := workload.StartTest(t, process.Client(t, g.Public), 4)
	for _, build := range []string{present, old, present} {
		for _, m := range g.Members {
			load.AwaitWrites(50)
			status, err := m.Stop(process.Patiently(t))
			require.NoError(t, err)
			require.Zero(t, status)
			m.Binary = build
			require.NoError(t, m.Start())
			require.NoError(t, g.Ready(t.Context()))
		}
	}
	load.AwaitWrites(50)
	load.Verify()
	require.NoError(t, g.Converged(t.Context()))
}
