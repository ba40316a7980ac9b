package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// A crash may leave a mark beside the snapshot that has replaced the marked one.
func TestAMarkCountsOnlyForTheNewestSnapshot(t *testing.T) {
	folder := valuefile.Folder{FS: vfs.OS, Dir: t.TempDir()}
	discarded := func(slot uint64) bool {
		v := newValueFiles(folder, new(Options))
		require.NoError(t, v.readDiscard())
		return v.discarded(slot)
	}
	mark := filepath.Join(folder.Dir, quarantine.NoValuesName(7))
	require.NoError(t, os.WriteFile(snapshot.Path(folder.Dir, 7), nil, 0o600))
	require.False(t, discarded(7))
	require.NoError(t, os.WriteFile(mark, nil, 0o600))
	require.True(t, discarded(7))
	require.False(t, discarded(8))

	v := newValueFiles(folder, new(Options))
	require.NoError(t, v.removeMarks(7))
	require.FileExists(t, mark)
	require.NoError(t, os.WriteFile(snapshot.Path(folder.Dir, 8), nil, 0o600))
	require.False(t, discarded(8))
	require.NoError(t, v.removeMarks(8))
	require.NoFileExists(t, mark)
}
