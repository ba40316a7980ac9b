package wal

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

func TestNilIsTheRealFileSystem(t *testing.T) {
	dir := t.TempDir()
	l, err := Create(dir, 7, nil, Options{})
	require.NoError(t, err)
	require.Equal(t, vfs.OS, NewChecker(l, nil).fsys)
	l.Append([]Record{{Type: TypeData, Tag: 1, Payload: []byte("record")}})
	require.NoError(t, l.Close())

	report, err := Scan(nil, dir, nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Data)
	var payloads []string
	require.NoError(t, (&Cursor{Dir: dir}).Read(func(r Record) error {
		payloads = append(payloads, string(r.Payload))
		return nil
	}))
	require.Contains(t, payloads, "record")
	require.Empty(t, Foreign(nil, dir))
	require.False(t, WholeFrom(nil, dir, 1), "no segment precedes the first")
	require.ErrorIs(t, SetAside(nil, t.TempDir(), 2, t.TempDir()), fs.ErrNotExist)
	require.Error(t, RebuildManifest(nil, t.TempDir()))
}
