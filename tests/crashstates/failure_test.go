package crashstates

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
)

// enumerateSyncs tests a process that writes a file, syncs the given paths and reports
// success.
func enumerateSyncs(t *testing.T, syncs ...string) (WorkloadReport, error) {
	t.Helper()
	tr := newTrace(server.Options{})
	require.NoError(t, tr.Mkdir("data"))
	f, err := vfs.Create(tr, "data/f")
	require.NoError(t, err)
	require.NoError(t, vfs.Content([]byte("content"))(f))
	for _, path := range syncs {
		if tr.SyncDir(path) != nil {
			require.NoError(t, f.Sync())
		}
	}
	tr.recover = func(o server.Options) (check, error) {
		b, _ := vfs.ReadFile(o.FS, "data/f")
		return func(prefix int) error {
			if prefix == tr.Position() && string(b) != "content" {
				return errors.New("the file is not there")
			}
			return nil
		}, nil
	}
	r := &run{Failures: t.TempDir(), Chances: 8}
	err = r.enumerate(t.Context(), tr)
	return r.report, err
}

func TestMissingSyncIsFoundAndItsStateKept(t *testing.T) {
	const root, dir, file = "/", "data", "data/f"
	r, err := enumerateSyncs(t, file, dir, root)
	require.NoError(t, err)
	assert.Greater(t, r.States, 3)

	for _, syncs := range [][]string{{file, file, dir}, {file, file, root}, {dir, dir, root}} {
		_, err := enumerateSyncs(t, syncs...)
		var f *Failure
		require.ErrorAs(t, err, &f)
		assert.Equal(t, 6, f.Prefix)
		require.ErrorContains(t, err, "power cut after operation 6 (sync ")
		require.ErrorContains(t, err, "the file is not there")
		require.ErrorContains(t, err, "--prefix 6 --variant "+f.Variant.String())

		again := t.TempDir()
		require.NoError(t, Rebuild(filepath.Join(f.Dir, recordingFile), f.Prefix, f.Variant, again))
		_, before := os.ReadFile(filepath.Join(f.Dir, stateDir, "data", "f"))
		_, after := os.ReadFile(filepath.Join(again, "data", "f"))
		assert.Equal(t, before == nil, after == nil)
	}
	require.ErrorContains(t, Rebuild(filepath.Join(t.TempDir(), "none"), 0, vfs.Variant{}, t.TempDir()), "no such file")
}
