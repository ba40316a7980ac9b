package survivor

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBadSectorDamagesALogButEndsNoSurvey(t *testing.T) {
	var l Log
	require.Error(t, l.judgeScan(&fs.PathError{Op: "open", Path: "segment", Err: syscall.EACCES}, false))
	require.False(t, l.Damaged)
	require.NoError(t, l.judgeScan(&fs.PathError{Op: "read", Path: "segment", Err: syscall.EIO}, false))
	require.True(t, l.Damaged)
}

func TestUnreadableDirectoryIsNotEmpty(t *testing.T) {
	dir := t.TempDir()
	require.False(t, hasData(dir))
	require.NoError(t, os.Symlink("wal", filepath.Join(dir, "wal")))
	require.True(t, hasData(dir))
}
