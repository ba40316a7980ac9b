package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExport(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	text := func(s string) func(File) error { return Content([]byte(s)) }
	is := func(want string) {
		t.Helper()
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, want, string(b))
	}
	require.NoError(t, Export(name, 0o600, false, text("one")))
	is("one")
	require.ErrorIs(t, Export(name, 0o600, false, text("two")), fs.ErrExist)
	is("one")
	broken := errors.New("broken")
	require.ErrorIs(t, Export(name, 0o600, true, func(w File) error { return errors.Join(text("half")(w), broken) }), broken)
	is("one")
	require.NoError(t, Export(name, 0o600, true, text("three")))
	is("three")
	// Another process creates the file first.
	other := filepath.Join(dir, "other")
	require.ErrorIs(t, Export(other, 0o600, false, func(w File) error {
		require.NoError(t, os.WriteFile(other, []byte("theirs"), 0o600))
		return text("ours")(w)
	}), fs.ErrExist)
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, names, 2, "nothing else is left")
}

func TestReplaceIsAtomicAndDurable(t *testing.T) {
	d := newDisk(t)
	require.NoError(t, MkdirAll(d, "a/b"))
	require.NoError(t, WriteFile(d, "a/b/f", []byte("old")))
	begin := d.Position()
	require.NoError(t, WriteFile(d, "a/b/f", []byte("new")))
	for at, m := range Replay(d.Recording()) {
		if at < begin {
			continue
		}
		for _, state := range (&disk{m, t}).states() {
			require.Regexp(t, "a/b/f=(old|new)( |$)", state)
		}
	}
	require.Equal(t, []string{"a/ a/b/ a/b/f=new"}, d.states())
	require.NoError(t, Move(d, "a/b/f", "g"))
	require.Equal(t, []string{"a/ a/b/ g=new"}, d.states())
}

func TestFailedReplaceKeepsTheOldFile(t *testing.T) {
	for _, kind := range []Kind{OpCreate, OpWrite, OpSync, OpRename, OpSyncDir} {
		d := newDisk(t)
		require.NoError(t, WriteFile(d, "f", []byte("old")))
		err := WriteFile(failing(kind).FS(d.Mem), "f", []byte("new"))
		require.ErrorIs(t, err, syscall.EIO)
		require.Equal(t, kind == OpSync || kind == OpSyncDir, errors.Is(err, ErrSync), kind)
		d.DropCaches()
		require.Equal(t, "f=old", d.describe(d.Mem), kind)
	}
}
