package types_test

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/inspect"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/shard"
	"diskv/snapshot"
	"diskv/tests/support/kvtest"
)

// addModules adds a small and a large document, and a filter of several parts of an image.
func addModules(m *kvtest.Machine) *kvtest.Machine {
	var wide strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&wide, `"n%d":[%d,"some text"],`, i, i)
	}
	m.Expect(`JSON.SET small $ '{"a b":[1.0,"\u202e"]}'`, "+OK", "BF.INSERT filter CAPACITY 100000 ITEMS a", "#t")
	require.Equal(m.T, "+OK\r\n", m.DoArgs(resp.Words("JSON.SET large $ ?", "{"+wide.String()+`"z":1}`)))
	return m
}

func requireModules(m *kvtest.Machine) {
	m.T.Helper()
	require.NoError(m.T, m.Store.CheckCollections())
	require.Equal(m.T, addModules(current(kvtest.New(m.T))).Store.Image().DataDigest(), m.Store.Image().DataDigest())
}

func TestDocumentsAndFiltersMigrate(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 0, shard.Count-1))
	from, to := current(kvtest.NewGroup(t, 1)), current(kvtest.NewGroup(t, 2))
	from.Take(c[1], c[0])
	addModules(from).Take(c[2], nil)
	to.Take(c[2], c[1])
	from.Freeze(2, 2, 0)
	to.Pull(from, 4000)
	requireModules(to)
}

func TestDocumentsAndFiltersAreImported(t *testing.T) {
	file, err := addModules(current(kvtest.New(t))).Store.Image().RDB(kv.RDBOptions{})
	require.NoError(t, err)
	var saved bytes.Buffer
	_, err = file.WriteTo(&saved)
	require.NoError(t, err)
	var all, limited importer
	require.NoError(t, ingest.Read(bufio.NewReader(bytes.NewReader(saved.Bytes())), ingest.Options{}, &all))
	requireModules(run(current(kvtest.New(t)), all.commands))
	require.NoError(t, ingest.Read(bufio.NewReader(&saved), ingest.Options{MaxValue: 1000}, &limited))
	require.Empty(t, limited.notes, "large values arrive in pieces")
	require.Greater(t, len(limited.commands), 100)
	requireModules(run(current(kvtest.New(t)), limited.commands))
}

func TestDiskvlogShowsADocumentAsJSON(t *testing.T) {
	m := addModules(current(kvtest.New(t)))
	cluster, state := datadir.NewGenesis(1, 1000)
	m.Store.Begin(1000, m.Now)
	header := snapshot.Header{Cluster: cluster, Group: 1, Slot: 1000, LogTime: m.Store.LogTime(), State: state}
	info, err := snapshot.Create(vfs.OS, t.TempDir(), header, m.Store.Image().Records)
	require.NoError(t, err)
	var shown []string
	require.NoError(t, inspect.Dump(info.Path, inspect.Filter{Key: []byte("small"), ValueBytes: -1}, nil, func(r *inspect.Record) error {
		if r.Item != nil {
			shown = append(shown, r.Item.Element[0].String())
		}
		return nil
	}))
	require.Equal(t, []string{`{"a b":[1.0,"\u202e"]}`}, shown)
}
