//go:build e2e

package vfs_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

func TestFilesOfRootGetTheOwnerOfTheirDirectory(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	ownerOf := func(path string) [2]uint32 {
		info, err := os.Stat(path)
		require.NoError(t, err)
		st := info.Sys().(*syscall.Stat_t)
		return [2]uint32{st.Uid, st.Gid}
	}
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.Chown(dir, 1234, 5678))
	require.NoError(t, vfs.MkdirAll(vfs.OS, dir+"/a/b"))
	require.NoError(t, vfs.WriteFile(vfs.OS, dir+"/a/b/file", nil))
	for _, name := range []string{"/a", "/a/b", "/a/b/file"} {
		require.Equal(t, [2]uint32{1234, 5678}, ownerOf(dir+name), name)
	}

	require.NoError(t, os.WriteFile(outside, nil, 0o600))
	require.NoError(t, os.Symlink(outside, dir+"/LOCK"))
	f, err := vfs.OS.OpenFile(dir+"/LOCK", os.O_RDWR|os.O_CREATE)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.Zero(t, ownerOf(outside)[0], "the target of a link keeps its owner")
}
