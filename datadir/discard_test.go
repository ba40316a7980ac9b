package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/quarantine"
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
