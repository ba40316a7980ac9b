package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/internal/sys/quarantine"
	"diskv/replica"
	"diskv/snapshot"
)

func TestOnlyAnIntactSnapshotOfTheGroupLeavesQuarantine(t *testing.T) {
	d := newDir(Options{Path: t.TempDir()})
	require.NoError(t, d.store(replica.Identity{Cluster: 7, Group: 1, Size: 3}))
	put := func(reason string, h snapshot.Header) string {
		to, err := d.newQuarantine(reason)
		require.NoError(t, err)
		dir := filepath.Join(to, "snapshot")
		require.NoError(t, os.Mkdir(dir, 0o700))
		info, err := snapshot.Create(d.fs, dir, h, func(add func([]byte) error) error { return add(make([]byte, 4096)) })
		require.NoError(t, err)
		return info.Path
	}
	wanted := cold.Slots{After: 10, Through: 20}

	put(quarantine.ReplacedByGenesis, snapshot.Header{Cluster: 7, Group: 1, Slot: 19})
	require.Empty(t, d.QuarantinedSnapshot(wanted), "from before a restore")
	require.NoError(t, os.RemoveAll(d.quarantinePath()))

	for _, h := range []snapshot.Header{
		{Cluster: 8, Group: 1, Slot: 15}, {Cluster: 7, Group: 2, Slot: 15}, {Cluster: 7, Group: 1, Slot: 10}, {Cluster: 7, Group: 1, Slot: 21},
	} {
		put("damaged", h)
		require.Empty(t, d.QuarantinedSnapshot(wanted), "%+v", h)
	}

	older := put("damaged", snapshot.Header{Cluster: 7, Group: 1, Slot: 12})
	newer := put("damaged", snapshot.Header{Cluster: 7, Group: 1, Slot: 20})
	require.Equal(t, newer, d.QuarantinedSnapshot(wanted))

	content, err := os.ReadFile(newer)
	require.NoError(t, err)
	content[len(content)/2] ^= 1
	require.NoError(t, os.WriteFile(newer, content, 0o600))
	require.Equal(t, older, d.QuarantinedSnapshot(wanted))
}
