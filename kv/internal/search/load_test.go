package search_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/image"
	"diskv/tests/support/kvtest"
)

func isPostings(r []byte) bool { return r[0] == image.Postings }

func postingsOf(tb testing.TB, s *kv.Store) [][]byte {
	tb.Helper()
	return slices.DeleteFunc(kvtest.Snapshot(tb, s), func(r []byte) bool { return !isPostings(r) })
}

// restart restores a snapshot, and requires that its postings are taken. A rebuild would close the gaps between the ids.
func restart(tb testing.TB, s *kv.Store) *kv.Store {
	tb.Helper()
	restored, err := kvtest.Restore(kvtest.Snapshot(tb, s))
	require.NoError(tb, err)
	require.Equal(tb, postingsOf(tb, s), postingsOf(tb, restored))
	want, got := s.Indexes(), restored.Indexes()
	for i := range min(len(want), len(got)) {
		want[i].Backlog = got[i].Backlog // a snapshot has no graphs
	}
	require.Equal(tb, want, got)
	return restored
}

// withPostings restores the state of a machine with one index, and gives that some records of postings.
func (m *machine) withPostings(tb testing.TB, postings ...[]byte) *machine {
	tb.Helper()
	records := kvtest.Records(tb, m.store.Image())
	at := slices.IndexFunc(records, func(r []byte) bool { return r[0] == image.Index })
	s, err := kvtest.Restore(slices.Insert(records, at+1, postings...))
	require.NoError(tb, err)
	return &machine{tb: tb, store: s, now: m.now}
}

// shelf has a gap in its ids, and a list with a block.
func shelf(tb testing.TB) *machine {
	tb.Helper()
	m := newMachine(tb)
	m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK",
		`EVAL "for i = 0, 99 do redis.call('HSET', i, 't', 'x', 'n', i, 'w', 'dogs') end" 0`, "nil", "DEL 0", "1")
	return m
}

func TestPostingsHaveGoldenBytes(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK", "HSET k t x n 2 w 'go go'", "3")
	require.Equal(t, [][]byte{golden.Hex(`
		20000000 00000000 01 00 7600000000000000 // head, version, docs, account
		06000000 000200000001                    // id
		10000000 016b 03 c801 c801               // key, slot, weights of all words and of the most frequent one
		01 c000000000000000                      // field, number`), golden.Hex(`
		20000000 00000000 01 01 7600000000000000       // terms
		03000000 0000 78   06000000 01 8180808020      // field, tag; documents, id
		04000000 ffff 676f 08000000 01 8180808020 0502 // word; the same, field, count`),
	}, postingsOf(t, m.store))
	require.Equal(t, append(golden.Hex(`
		20000000 00000000 01 02 3422000000000000 // blocks
		0d000000 06 ffff 646f6773 00020000004e   // term, last id
		9e000000 8280808020 04                   // first id, field`), bytes.Repeat([]byte{1, 4}, 76)...), postingsOf(t, shelf(t).store)[2])
	require.False(t, slices.ContainsFunc(kvtest.Records(t, m.store.Image()), isPostings), "they are no part of the state")
}

func TestRestartTakesThePostings(t *testing.T) {
	m := newMachine(t)
	m.fill(6000)
	m.expect("FT.CREATE v PREFIX 1 v: FILTER '@n != 7' LANGUAGE_FIELD l SCORE_FIELD s SCHEMA n NUMERIC NOINDEX w TEXT INDEXEMPTY g GEO INDEXMISSING "+
		"v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2", "OK",
		"HSET v:1 n 1 v aaaA w ''", "3", "HSET v:2 n 2 v bbbA w katzen l german", "4", "HSET v:1 s 0.5 g 1,2", "2",
		"HSET v:filtered n 7", "1", "HSET v:failed n 3 v short", "2",
		"FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK")
	m.store.Apply(nil, m.encode(kvtest.Args(t, "HSET born t t1")))
	m.store.Apply(nil, m.encode(kvtest.Args(t, "HSET born n 5")))
	require.Less(t, m.store.Indexes()[0].Progress, 1.0)
	w := &world{t: t, m: m, restarted: &machine{tb: t, store: restart(t, m.store), now: m.now}}
	for _, line := range []string{
		"FT.SEARCH i '@t:{t1} @n:[0 90]'", "FT.SEARCH v '*=>[KNN 5 @v $p]' PARAMS 2 p cccA DIALECT 2", "FT.SEARCH v 'katze|@g:[1 2 1 km]' LANGUAGE german WITHSCORES",
		"HSET v:3 n 3 v dddA", "DEL v:1 v:2 v:filtered v:failed d:1", "FT.SEARCH i a1 WITHSCORES",
	} {
		w.m.begin()
		w.restarted.begin()
		w.both(line)
		w.restarted.store = restart(t, w.restarted.store)
	}
}

func TestImageKeepsItsPostings(t *testing.T) {
	m, twin := shelf(t), shelf(t)
	im := m.store.Image()
	plain := im.Bytes()
	im.IncludePostings()
	require.InEpsilon(t, len(slices.Concat(postingsOf(t, twin.store)...)), im.Bytes()-plain, 0.05)
	m.fill(100)
	require.Equal(t, kvtest.Snapshot(t, twin.store), kvtest.Records(t, im))
}

func TestUnfitPostingsAreRebuilt(t *testing.T) {
	m := shelf(t)
	good := postingsOf(t, m.store)
	edited := func(tree int, from, to string) [][]byte {
		all := slices.Clone(good)
		all[tree] = bytes.Replace(all[tree], golden.Hex(from), golden.Hex(to), 1)
		return all
	}
	after := func(line string) [][]byte {
		other := shelf(t)
		other.do(line)
		return postingsOf(t, other.store)
	}
	rebuilt := postingsOf(t, m.withPostings(t).store)
	require.NotEqual(t, good, rebuilt)
	for name, postings := range map[string][][]byte{
		"another version":      edited(1, "00000000 0101", "00000000 0201"),
		"unknown tree":         edited(1, "00000000 0101", "00000000 0103"),
		"no docs":              good[1:],
		"no terms":             good[:1],
		"no blocks":            good[:2],
		"repeated":             slices.Concat(good, good),
		"cut":                  {good[0], good[1], good[2][:len(good[2])-1]},
		"wrong zone":           edited(0, "000200000002", "000100000002"),
		"unknown id":           edited(1, "8280808020", "8180808020"),
		"unknown field":        edited(2, "0104 0104", "0104 0106"),
		"wrong end of a block": edited(2, "00020000004e", "00020000004d"),
		"a key less":           after("DEL 5"),
		"a key more":           after("HSET new t x"),
		"another order":        after(`EVAL "redis.call('RENAME', 5, 'x') redis.call('RENAME', 'x', 5)" 0`),
	} {
		require.Equal(t, rebuilt, postingsOf(t, m.withPostings(t, postings...).store), name)
	}
	_, err := kvtest.Restore(slices.Insert(kvtest.Records(t, m.store.Image()), 1, good[0]))
	require.ErrorIs(t, err, image.ErrOrder)
}

func TestPostingsOfLevelThreeNeedTheVersionOfEachKey(t *testing.T) {
	m := machineAt(t, release.Indexes)
	m.expect("FT.CREATE i SCHEMA n NUMERIC", "OK", "HSET k n 5", "1")
	outdated := postingsOf(t, m.store)
	m.expect("HSET k n 6", "0")
	m.withPostings(t, outdated...).expect("FT.SEARCH i '@n:[6 6]' NOCONTENT", "[1 k]")
}

func FuzzPostings(f *testing.F) {
	m := shelf(f)
	good, head := postingsOf(f, m.store), record.AppendHead(nil, image.Postings, 0)
	f.Add(good[0][len(head):], good[1][len(head):], good[2][len(head):])
	f.Fuzz(func(t *testing.T, docs, terms, blocks []byte) {
		restored := m.withPostings(t, slices.Concat(head, docs), slices.Concat(head, terms), slices.Concat(head, blocks))
		require.Equal(t, m.store.Digest(), restored.store.Digest())
		restored.expect("FT.SEARCH i * LIMIT 0 0", "[99]", "FT.SEARCH i 'dog|do*|@t:{x}|@n:[3 50]' WITHSCORES LIMIT 0 100", "[...", "HSET new t x w dogs", "2")
		restart(t, restored.store)
	})
}
