package search_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

// finishSteps begins batches for as long as a leader would.
func (m *machine) finishSteps() {
	kvtest.EndStall(m.store)
	for m.store.IndexStepDue() {
		m.begin()
	}
}

// indexedHashes returns n hashes in the index i.
func indexedHashes(tb testing.TB, n int) *machine {
	tb.Helper()
	m := newMachine(tb)
	m.expect("FT.CREATE i PREFIX 1 o: SCHEMA t TAG w TEXT k NUMERIC", "OK",
		each(n, "redis.call('HSET', 'o:' .. i, 't', 'a', 'w', 'old', 'c', 'x', 'n', i, 'u', 'new')"), "nil")
	return m
}

func TestOnlySearchesOfNewFieldsWaitForAnAlter(t *testing.T) {
	m := indexedHashes(t, 500)
	m.expect("FT.ALTER i SCHEMA ADD c TAG n NUMERIC", "OK")
	requireAnswer := func(line string, want bool) {
		_, answered := kvtest.Query(t, m.store, int64(m.now), line)
		require.Equal(t, want, answered, line)
	}
	requireAnswer("FT.SEARCH i old", true)
	m.expect("FT.ALTER i SCHEMA ADD u TEXT", "OK")
	for _, line := range []string{"FT.SEARCH i @t:{a}", "FT.SEARCH i @w:old", "FT.SEARCH i old INFIELDS 1 w", "FT.TAGVALS i t", "FT.AGGREGATE i * GROUPBY 1 @t"} {
		requireAnswer(line, true)
	}
	for _, line := range []string{"FT.SEARCH i new", "FT.SEARCH i -@c:{x}", "FT.SEARCH i * SORTBY n", "FT.SEARCH i * FILTER n 1 2", "FT.TAGVALS i c", "FT.AGGREGATE i @c:{x}"} {
		requireAnswer(line, false)
	}
	m.expect(`EVAL "return redis.call('FT.SEARCH', 'i', 'new', 'LIMIT', 0, 0)" 0`, "[500]")
	require.Contains(t, m.do("FT.INFO i"), " indexing 1 ")
	m.expect("FT.AGGREGATE i * SORTBY 2 @n DESC LIMIT 0 3", "[500 [n 500] [n 499] [n 498]]", "FT.SEARCH i 'new @c:{x} @n:[1 400]' LIMIT 0 0", "[400]")
	require.Contains(t, m.do("FT.INFO i"), " indexing 0 ")
}

func TestAnAlterKeepsTheGraph(t *testing.T) {
	w := graphWorld(t, 2000)
	w.both("FT.ALTER i SCHEMA ADD c TAG")
	require.Zero(t, w.m.store.Indexes()[0].Backlog)
	w.both("FT.ALTER i SCHEMA ADD v AS second VECTOR HNSW 8 TYPE UINT8 DIM 6 DISTANCE_METRIC L2 EF_CONSTRUCTION 40")
	for _, field := range []string{"v", "second"} {
		recall, effort := w.compare("*=>[KNN 10 @" + field + " $p EF_RUNTIME 30 AS d]")
		require.GreaterOrEqual(t, recall, 0.97)
		require.Less(t, effort, 0.6)
		w.m.build()
		w.m.finishSteps()
		w.restarted.finishSteps()
		w.m.build()
	}
}

func TestStepsAreShortWhileClientsWrite(t *testing.T) {
	m := indexedHashes(t, 3000)
	m.expect("FT.ALTER i SCHEMA ADD c TAG", "OK")
	step := func(after time.Duration) time.Duration {
		m.now += after
		before := m.store.Work()
		m.begin()
		return time.Duration(m.store.Work() - before)
	}
	step(time.Second)
	require.Greater(t, step(0), 4*time.Millisecond)
	m.expect("SET plain 1", "OK")
	m.store = restart(t, m.store)
	require.Less(t, step(200*time.Microsecond), 60*time.Microsecond)
	require.InEpsilon(t, 300*time.Microsecond, step(1800*time.Microsecond), 0.1, "on a slow disk")
	require.Less(t, step(100*time.Millisecond), 600*time.Microsecond)
}

func TestAnAlterRebuildsOutdatedTerms(t *testing.T) {
	m := machineAt(t, release.Indexes)
	m.expect("FT.CREATE i LANGUAGE russian SCHEMA w TEXT", "OK", "HSET k w ёлки", "1")
	m.store.RaiseLevel(release.Current)
	m.expect("FT.ALTER i SCHEMA ADD t TAG", "OK", "FT.SEARCH i елка NOCONTENT", "[1 k]", "DEL k", "1")
	require.Zero(t, m.store.Indexes()[0].Bytes)
}
