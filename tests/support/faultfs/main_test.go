//go:build e2e

package faultfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/faultfs"
)

// disk is a mounted file system under test, with helper methods.
type disk struct {
	*faultfs.FS
	t *testing.T
}

func newDisk(t *testing.T) *disk {
	t.Helper()
	return &disk{faultfs.New(t), t}
}

func (d *disk) path(name string) string { return filepath.Join(d.Dir(), name) }

// open opens a file and closes it at the end of the test.
func (d *disk) open(name string, flags int) *os.File {
	d.t.Helper()
	f, err := os.OpenFile(d.path(name), flags, 0o600)
	require.NoError(d.t, err)
	d.t.Cleanup(func() { _ = f.Close() })
	return f
}

// write writes to the start of a file, and creates the file if necessary.
func (d *disk) write(name, content string) {
	d.t.Helper()
	f := d.open(name, os.O_RDWR|os.O_CREATE)
	_, err := f.WriteAt([]byte(content), 0)
	require.NoError(d.t, err)
	require.NoError(d.t, f.Close())
}

func (d *disk) sync(name string) {
	d.t.Helper()
	f := d.open(name, os.O_RDONLY)
	require.NoError(d.t, f.Sync())
	require.NoError(d.t, f.Close())
}

func (d *disk) read(name string) string {
	d.t.Helper()
	b, err := os.ReadFile(d.path(name))
	require.NoError(d.t, err)
	return string(b)
}
