// Package blobtest checks the contract of a [blob.Store].
package blobtest

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
)

// Check tests an empty store with objects of the given sizes.
func Check(t *testing.T, s blob.Store, sizes ...int) {
	t.Helper()
	ctx := t.Context()
	list := func(s blob.Store, prefix string) (names []string) {
		objects, err := s.List(ctx, prefix)
		require.NoError(t, err)
		for _, o := range objects {
			require.Len(t, Read(t, s, o.Name), int(o.Size))
			names = append(names, o.Name)
		}
		return names
	}
	require.Empty(t, list(s, ""))
	require.NoError(t, s.Delete(ctx, "a/missing"))
	names := []string{"a-b", "a/b/c", "a/bc", "a/d", "e"}
	for _, name := range names {
		require.NoError(t, s.Put(ctx, name, strings.NewReader(name)))
	}
	require.Equal(t, names, list(s, ""))
	require.Equal(t, names[1:3], list(s, "a/b"))
	require.Equal(t, []string{"b/c", "bc", "d"}, list(s.Sub("a"), ""))
	for n, want := range map[int][]string{1: {"a/bc"}, 2: {"a/bc", "a/d"}, 3: {"a/bc", "a/d"}} {
		first, err := s.First(ctx, "a", n)
		require.NoError(t, err)
		require.Equal(t, want, first)
	}
	checkSelect(t, s)
	none, err := s.First(ctx, "missing", 1)
	require.NoError(t, err)
	require.Empty(t, none)
	require.NoError(t, s.Delete(ctx, "a/d"))
	_, err = s.Get(ctx, "a/d")
	require.ErrorIs(t, err, fs.ErrNotExist)

	for _, name := range []string{"", "../x", "/x", "a/.x"} {
		require.ErrorIs(t, s.Put(ctx, name, strings.NewReader("")), fs.ErrInvalid)
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	require.ErrorIs(t, s.Put(canceled, "e", strings.NewReader("")), context.Canceled)
	_, err = s.List(canceled, "")
	require.ErrorIs(t, err, context.Canceled)

	random := rand.NewChaCha8([32]byte{})
	for _, size := range sizes {
		want := make([]byte, size)
		_, _ = random.Read(want)
		require.NoError(t, s.Put(ctx, "e", bytes.NewReader(want)))
		broken := io.MultiReader(io.LimitReader(random, int64(size)), iotest.ErrReader(io.ErrUnexpectedEOF))
		require.ErrorIs(t, s.Put(ctx, "e", broken), io.ErrUnexpectedEOF)
		require.True(t, bytes.Equal(want, Read(t, s, "e")), "%d bytes", size)
	}
}

// checkSelect tests the partial listings of a store with the objects of Check.
func checkSelect(t *testing.T, s blob.Store) {
	t.Helper()
	bc, d := blob.Object{Name: "a/bc", Size: 4}, blob.Object{Name: "a/d", Size: 3}
	for _, c := range []struct {
		blob.Range
		want []blob.Object
	}{
		{blob.Range{Dir: "a"}, []blob.Object{bc, d}},
		{blob.Range{Dir: "a", After: "bc"}, []blob.Object{d}},
		{blob.Range{Dir: "a", After: "b", Before: "d"}, []blob.Object{bc}},
		{blob.Range{Dir: "a", Limit: 1}, []blob.Object{bc}},
		{blob.Range{Dir: "a", Limit: 1, Keep: func(name string) bool { return name != bc.Name }}, []blob.Object{d}},
		{blob.Range{Dir: "missing"}, nil},
	} {
		got, err := s.Select(t.Context(), c.Range)
		require.NoError(t, err)
		require.Equal(t, c.want, append([]blob.Object(nil), got...), c.Range)
	}
	folders, err := s.Folders(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, folders)
}

// Read returns the content of an object.
func Read(t *testing.T, s blob.Store, name string) []byte {
	t.Helper()
	r, err := s.Get(t.Context(), name)
	require.NoError(t, err)
	defer r.Close()
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	return b
}
