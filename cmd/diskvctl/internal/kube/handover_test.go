package kube

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

type tightDisk struct{ vfs.FS }

func (tightDisk) FreeBytes(string) (int64, error) { return 3 << 20, nil }

func TestAnInstallationWithoutSpaceMovesNothing(t *testing.T) {
	h := &Handover{Dir: t.TempDir(), fs: tightDisk{}}
	require.NoError(t, h.clear())
	require.NoError(t, os.WriteFile(h.file(), make([]byte, 4<<20), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(h.Dir, "wal"), 0o700))
	require.ErrorContains(t, h.Install(0), "the volume lacks 2")
	require.DirExists(t, filepath.Join(h.Dir, "wal"))
}
