package datadir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// twoFiles is a disk that is full with a third file.
type twoFiles struct{ vfs.FS }

func (twoFiles) FreeBytes(dir string) (int64, error) {
	entries, err := os.ReadDir(dir)
	return int64(3-len(entries)) << 20, err
}

func TestReplayOnAFullDiskRemovesTheFilesThatItRepeats(t *testing.T) {
	folder := valuefile.Folder{FS: twoFiles{vfs.OS}, Dir: t.TempDir()}
	spill := func(v *valueFiles) (cold.File, error) {
		w, err := v.workspace.config.Disk.Create()
		require.NoError(t, err)
		return w.Finish()
	}
	killed := newValueFiles(folder, new(Options))
	for range 2 {
		_, err := spill(killed)
		require.NoError(t, err)
	}

	v := newValueFiles(folder, new(Options))
	_, err := spill(v)
	require.ErrorIs(t, err, syscall.ENOSPC)
	v.replaying.Store(true)
	used, err := spill(v)
	require.NoError(t, err)
	for range 3 {
		f, err := spill(v)
		require.NoError(t, err)
		f.Release()
	}
	require.FileExists(t, filepath.Join(folder.Dir, used.Info().ID.String()+valuefile.Suffix))
}
