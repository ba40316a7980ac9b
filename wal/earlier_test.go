package wal

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogDescribesItself(t *testing.T) {
	l, err := Create(t.TempDir(), 7, []byte("state"), Options{})
	require.NoError(t, err)
	require.Equal(t, [3]uint64{7, 1, 0}, [3]uint64{l.ID(), l.FirstIndex(), l.LastIndex()})
	l.Append([]Record{{Type: TypeData, Tag: 1}, {Type: TypeData, Tag: 2}})
	require.Equal(t, [2]uint64{1, 2}, [2]uint64{l.FirstIndex(), l.LastIndex()})
	require.Equal(t, 1, l.Segments())
	require.NoError(t, l.Close())
}

func TestGuardPreventsNewFiles(t *testing.T) {
	dir, moved := filepath.Join(t.TempDir(), "wal"), errors.New("moved")
	_, err := Create(dir, 7, nil, Options{Guard: func() error { return moved }})
	require.ErrorIs(t, err, moved)
	require.NoDirExists(t, dir)
}
