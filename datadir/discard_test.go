package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/quarantine"
	"diskv/snapshot"
)

func TestDiscardLeavesTheDataOfOtherClusters(t *testing.T) {
	d := newDir(Options{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	kept := map[string]string{
		"lost-20260101T000000.000-boot-1": "damaged before the restore",
		"lost-20260102T000000.000-boot-2": quarantine.ReplacedByGenesis,
		"before-0.1-boot-1":               "converted",
		"mine":                            "an operator's",
	}
	discarded := map[string]string{"lost-20260103T000000.000-boot-1": "damaged", "damaged-20260104T000000.000-boot-2": "repaired"}
	for _, dirs := range []map[string]string{kept, discarded} {
		for name, why := range dirs {
			require.NoError(t, d.explainQuarantine(filepath.Join(d.quarantinePath(), name), why))
			require.NoError(t, os.MkdirAll(filepath.Join(d.quarantinePath(), name, "wal", "more"), 0o700))
		}
	}
	require.True(t, d.Quarantined())
	require.NoError(t, d.DiscardQuarantine())
	require.False(t, d.Quarantined())
	left, err := os.ReadDir(d.quarantinePath())
	require.NoError(t, err)
	require.Len(t, left, len(kept))
	for _, e := range left {
		require.Contains(t, kept, e.Name())
	}
}

// The member has lost its IDENTITY, and has then joined the cluster with the id 7.
func TestDiscardNeedsProofOfTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		ofSnapshot uint64 // 0: there is only a log
		discarded  bool
	}{"the same": {7, true}, "another": {8, false}, "unknown": {0, false}} {
		d := open(t, 3)
		require.NoError(t, os.MkdirAll(filepath.Join(d.LogPath(), "00000000000000000001"), 0o700))
		require.NoError(t, os.MkdirAll(d.snapshotPath(), 0o700))
		if c.ofSnapshot != 0 {
			header := snapshot.Header{Cluster: c.ofSnapshot, Group: 1, Slot: 5}
			_, err := snapshot.Create(d.fs, d.snapshotPath(), header, func(func([]byte) error) error { return nil })
			require.NoError(t, err)
		}
		require.NoError(t, d.Reset("IDENTITY is missing"))
		d.id.Cluster = 7
		require.NoError(t, d.DiscardQuarantine())
		left, err := os.ReadDir(d.quarantinePath())
		require.NoError(t, err)
		require.Equal(t, c.discarded, len(left) == 0, name)
	}
}
