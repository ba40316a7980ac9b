// Package upgrade runs two builds of diskvd in one group: the baseline, built from its
// commit, and the present one.
package upgrade

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/appending"
	"diskv/tests/process"
)

// patience bounds each wait for something that is sure to happen.
const patience = time.Minute

func patiently(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// TestRollingUpgradeAndRollBack replaces the program of one member after the other, from the
// baseline to the present build, back, and forward again. Clients write all the time: no write
// fails, and none is lost.
func TestRollingUpgradeAndRollBack(t *testing.T) {
	old := buildBaseline(t)
	present, err := process.Build(t.TempDir())
	require.NoError(t, err)

	program := filepath.Join(t.TempDir(), "diskvd") // a link to the build that starts next
	use := func(build string) {
		require.NoError(t, os.Symlink(build, program+".new"))
		require.NoError(t, os.Rename(program+".new", program))
	}
	use(old)
	g, err := process.NewGroup(process.Options{Binary: program, Dir: t.TempDir(), Size: 3})
	require.NoError(t, err)
	t.Cleanup(func() {
		g.Close()
		if t.Failed() {
			for _, m := range g.Members {
				t.Logf("member %d:\n%s", m.Index, m.Output())
			}
		}
	})
	require.NoError(t, g.Start())
	err = g.Ready(patiently(t))
	for _, m := range g.Members {
		if !m.Running() {
			t.Skipf("the baseline %.12s does not take the options of the present build; set baseline to a later commit:\n%s", baseline, m.Output())
		}
	}
	require.NoError(t, err)
	c, err := client.Open(patiently(t), g.Public...)
	require.NoError(t, err)
	t.Cleanup(c.Close)

	load := appending.Start(t.Context(), t, c, 4)
	for _, build := range []string{present, old, present} {
		use(build)
		for _, m := range g.Members {
			load.AwaitMore(50)
			status, err := m.Stop(patiently(t))
			require.NoError(t, err)
			require.Zero(t, status)
			require.NoError(t, m.Start())
			require.NoError(t, g.Ready(patiently(t)))
		}
	}
	load.AwaitMore(50)
	load.Stop()
	require.NoError(t, g.Converged(patiently(t)))
	load.RequireAllThereOnce()
}
