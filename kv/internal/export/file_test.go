package export

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
	"diskv/shard"
)

func contentWith(kind keyspace.Type) Content {
	space, key := keyspace.NewSpace(), []byte("greeting")
	space.Budget = new(work.Budget)
	space.Put(&space.DBs[0], shard.Of(key), keyspace.NewItem(kind, key, []byte("hello"), 0))
	return Content{View: space.View(), Programs: program.NewSet(), Level: release.Current}
}

func TestAFileHasTheSizeThatItAnnounces(t *testing.T) {
	for _, withoutKeys := range []bool{false, true} {
		f, err := New(contentWith(keyspace.TypeString), Options{WithoutKeys: withoutKeys})
		require.NoError(t, err)
		size, err := f.Size(func() error { return nil })
		require.NoError(t, err)

		var out bytes.Buffer
		_, err = f.WriteTo(&out)
		require.NoError(t, err)
		require.EqualValues(t, size, out.Len())
		require.Equal(t, !withoutKeys, bytes.Contains(out.Bytes(), []byte("greeting")))
	}
}

func TestSizeStopsAtAnErrorOfItsCaller(t *testing.T) {
	f, err := New(contentWith(keyspace.TypeString), Options{})
	require.NoError(t, err)
	gone := errors.New("the replica has left")
	_, err = f.Size(func() error { return gone })
	require.ErrorIs(t, err, gone)
}

func TestAReaderOfUnknownAgeGetsTheOldestDialect(t *testing.T) {
	for asked, want := range map[rdb.Dialect]rdb.Dialect{rdb.AnyDialect: rdb.Redis62, rdb.Valkey9: rdb.Valkey9} {
		f, err := New(contentWith(keyspace.TypeString), Options{Dialect: asked})
		require.NoError(t, err)
		require.Equal(t, want, f.Dialect())
	}
}

func TestAReaderWithoutAModuleGetsNoFileWithItsKeys(t *testing.T) {
	_, err := New(contentWith(keyspace.TypeJSON), Options{Absent: rdb.Documents})
	require.ErrorAs(t, err, new(rdb.ModuleError))
	require.ErrorContains(t, err, "greeting")

	_, err = New(contentWith(keyspace.TypeJSON), Options{Absent: rdb.Documents, WithoutKeys: true})
	require.NoError(t, err)
}
