package datadir

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/replica"
)

func TestNoSnapshotIsSavedBeforeTheDroppedLibraries(t *testing.T) {
	d := newDir(Options{Path: t.TempDir()})
	long := strings.Repeat("n", 1000)
	dropped := []kv.DroppedLibrary{{Name: long + "1", Source: "one"}, {Name: long + "2", Source: "two"}}
	require.NoError(t, os.WriteFile(d.quarantinePath(), nil, 0o600))
	require.Error(t, d.SaveLibraries(dropped))
	_, err := d.SaveSnapshot(&replica.SnapshotTask{}, nil)
	require.ErrorContains(t, err, "save the source of the function library")

	require.NoError(t, os.Remove(d.quarantinePath()))
	require.NoError(t, d.SaveLibraries(nil))
	require.EqualValues(t, 2, d.SavedLibraries())
	for _, l := range dropped {
		source, err := os.ReadFile(d.LibraryPath(l))
		require.NoError(t, err)
		require.Equal(t, l.Source, string(source))
	}
}
