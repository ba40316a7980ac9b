//go:build e2e

package scenarios

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/tests/support/process"
)

// The killed members had acknowledged writes that were not archived yet.
func TestArchiveSurvivesKills(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	g := process.StartGroup(t, process.Options{Args: []string{"--archive", location, "--snapshot-min-bytes", "2000"}})
	c, ctx, keys := process.Client(t, g.Public), process.Patiently(t), 0
	write := func() {
		for range 40 {
			keys++
			require.NoError(t, c.Put(ctx, fmt.Sprint(keys), []byte("value")))
		}
	}
	write()
	leader, err := g.Leader(ctx)
	require.NoError(t, err)
	process.Kill(leader)
	write()
	g.Kill()
	require.NoError(t, g.Start())
	require.Eventually(t, func() bool {
		h, err := archive.Find(ctx, location)
		if err != nil {
			return false
		}
		state, err := h.Replay(ctx, archive.Target{}, nil)
		return err == nil && state.Machine.(datadir.Store).Keys() == keys
	}, process.Patience, 50*time.Millisecond)
	g.Kill() // a second writer may replace a listed segment by one of another size
	h, err := archive.Find(ctx, location)
	require.NoError(t, err)
	require.NoError(t, h.Verify(ctx, nil))
}
