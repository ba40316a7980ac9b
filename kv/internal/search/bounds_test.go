package search_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// numbered repeats a format with the numbers below n.
func numbered(format string, n int) string {
	var s strings.Builder
	for i := range n {
		fmt.Fprintf(&s, format, i)
	}
	return s.String()
}

func nested(depth int) string { return strings.Repeat("[", depth) + `"x"` + strings.Repeat("]", depth) }

func (m *machine) requireCounts(docs, failures int) {
	m.tb.Helper()
	m.do("FT.SEARCH i * LIMIT 0 0") // waits for the scan
	status := m.store.Indexes()[0]
	require.Equal(m.tb, [2]int{docs, failures}, [2]int{status.Docs, status.Failures})
}

func TestADocumentBeyondTheCapsIsAFailure(t *testing.T) {
	for name, c := range map[string]struct{ schema, costly, plain string }{
		"steps":  {"ON JSON SCHEMA $" + strings.Repeat("..*", 8) + ".none AS t TAG", "JSON.SET %s $ '" + nested(128) + "'", "JSON.SET %s $ 1"},
		"values": {"ON JSON SCHEMA $" + strings.Repeat("[0,0]", 30) + " AS t TAG", "JSON.SET %s $ '" + nested(30) + "'", "JSON.SET %s $ 1"},
		"text":   {"SCHEMA" + numbered(" f AS t%d TAG", 900), "HSET %s f " + strings.Repeat("x", 40<<10), "HSET %s f x"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.do(fmt.Sprintf(c.costly, "scanned"))
			m.expect("FT.CREATE i "+c.schema, "OK")
			m.requireCounts(0, 1)
			m.do(fmt.Sprintf(c.costly, "added"))
			m.requireCounts(0, 2)
			m.store = kvtest.CopyOf(t, m.store)
			m.requireCounts(0, 2)
			m.do(fmt.Sprintf(c.plain, "added"))
			m.expect("DEL scanned", "1")
			m.requireCounts(1, 0)
		})
	}
}

func TestALargeDocumentIsWithinTheCaps(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i ON JSON SCHEMA $..t AS t TEXT", "OK")
	doc := "[" + strings.Repeat(`{"t":"`+strings.Repeat("longerword ", 20)+`"},`, 46_000) + "0]"
	require.Greater(t, len(doc), 10<<20)
	m.store.Apply(nil, m.encode(append(kvtest.Args(t, "JSON.SET k $"), []byte(doc))))
	m.requireCounts(1, 0)
}

func TestCopiesAreWorkingMemory(t *testing.T) {
	large := strings.Repeat("x", 40<<10)
	params := " PARAMS 2 p " + large + " DIALECT 2"
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2", "OK", "HSET k f "+large, "1",
		`EVAL "return redis.call('HSET', 'k', 't', ('x y '):rep(80000))" 0`, "1",
		"FT.CREATE j ON JSON SCHEMA $"+strings.Repeat("[0,0]", 17)+" AS t TAG NOINDEX", "OK")
	m.store.LimitWorkingMemory(4 << 20)
	for name, line := range map[string]string{
		"values":     "JSON.SET d $ '[" + nested(16) + `,"` + large + `"]'`,
		"parameters": "FT.SEARCH i '" + strings.Repeat("@v:[VECTOR_RANGE 1 ($p] ", 100) + "'" + params,
		"positions":  `FT.SEARCH i '"x y"' NOCONTENT`,
		"APPLY":      "FT.AGGREGATE i *" + numbered(" APPLY upper($p) AS a%d", 150) + " GROUPBY 0" + params,
		"LOAD":       "FT.AGGREGATE i * LOAD 450" + numbered(" f AS a%d", 150) + " GROUPBY 0",
		"operands":   "FT.AGGREGATE i * FILTER " + strings.Repeat("upper($p)==(", 150) + "1" + strings.Repeat(")", 150) + params,
	} {
		require.Regexp(t, "^-OOM", string(m.store.Apply(nil, m.encode(kvtest.Args(t, line)))), name)
	}
}

func TestThePathsOfASchemaHaveOneBudget(t *testing.T) {
	const field, refusal = ` '$[?@=~"a{999}b{999}"]' AS t%d TAG`, "ERR the paths of the schema take too long..."
	m := newMachine(t)
	work, memory := m.store.Work(), m.store.Memory()
	m.expect("FT.CREATE i ON JSON SCHEMA"+numbered(field, 5), "OK")
	require.Greater(t, m.store.Work()-work, int64(5<<20))
	require.Greater(t, m.store.Memory()-memory, int64(5*2000*40))
	m.expect("FT.CREATE j ON JSON SCHEMA"+numbered(field, 100), refusal, "FT.ALTER i SCHEMA ADD"+numbered(strings.Replace(field, "t%", "u%", 1), 5), refusal)
}

// withLargeKeys returns a machine with 12 keys, each of which takes about a quarter of the work of one turn to leave its index.
func withLargeKeys(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA"+numbered(" f AS t%d TAG", 26), "OK")
	for i := range 12 {
		m.expect(fmt.Sprintf("HSET k%d f %s", i, strings.Repeat("x", 40<<10)), "1", fmt.Sprintf("PEXPIRE k%d 5", i), "1")
	}
	return m
}

func TestExpiryLeavesLargeKeysToLaterSlots(t *testing.T) {
	m := withLargeKeys(t)
	m.now += time.Second
	for _, left := range []int{8, 4, 0} {
		m.begin()
		require.Equal(t, left, m.store.Indexes()[0].Docs)
	}
}

func TestEvictionOfLargeKeysPausesAndIsNeverUndone(t *testing.T) {
	m, pauses := withLargeKeys(t), 0
	m.user = kv.Member
	m.do("DISKV.SETTINGS maxmemory-policy allkeys-random maxmemory 1 command-time-limit 1")
	m.store.PauseEvery(1<<20, func() bool { pauses++; return true })
	m.expect(fmt.Sprint("DISKV.EVICT ", m.store.Slot(), numbered(" 0 k%d", 12)), "4")
	require.Greater(t, pauses, 16)
}

func TestKeysForGroupsAndOrdersAreWorkingMemory(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA f TEXT SORTABLE NOINDEX", "OK",
		`EVAL "for i = 1, 150 do redis.call('HSET', i, 'f', ('x'):rep(40000)) end" 0`, "nil")
	m.store.LimitWorkingMemory(4 << 20)
	logged := func(line string) string { return string(m.store.Apply(nil, m.encode(kvtest.Args(t, line)))) }
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	assert.Regexp(t, "^-OOM", logged("FT.AGGREGATE i * GROUPBY 1000"+strings.Repeat(" @f", 1000)))
	assert.Regexp(t, "^-OOM", logged("FT.AGGREGATE i * GROUPBY 0"+strings.Repeat(" REDUCE TOLIST 1 f", 1000)))
	runtime.ReadMemStats(&after)
	assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(24<<20))
	assert.Regexp(t, "^-OOM", logged("FT.SEARCH i * NOCONTENT SORTBY f LIMIT 0 150"))
	assert.Regexp(t, "^%", logged("FT.SEARCH i * NOCONTENT SORTBY f"))
}

// The price of the parsing would not cover work that each document repeats.
func TestEachDocumentPaysForALongQuery(t *testing.T) {
	const docs, parts = 20, 500
	m, long := newMachine(t), strings.Repeat("p", 256*parts/4)
	m.expect("FT.CREATE i SCHEMA w TEXT t TAG", "OK")
	cases := map[string]struct {
		line string
		each int64
	}{
		"negations": {"FT.AGGREGATE i * FILTER " + strings.Repeat("!", parts) + "0", 16},
		"cases":     {"FT.AGGREGATE i * FILTER " + strings.Repeat("case(", parts) + "0" + strings.Repeat(",0,0)", parts), 16},
		"parameter": {"FT.AGGREGATE i * FILTER !$" + long + " PARAMS 2 " + long + " 1", 4},
		"sort keys": {fmt.Sprint("FT.AGGREGATE i * LOAD 1 f SORTBY ", parts, strings.Repeat(" @f", parts), " MAX 1"), 500},
		"positions": {"FT.SEARCH i 'x (y" + strings.Repeat("|@t:{none}", parts) + ")' SLOP 0 LIMIT 0 0 DIALECT 2", 12},
	}
	growth := map[string]int64{}
	for round := range 2 {
		for i := range docs {
			m.do(fmt.Sprintf("HSET k%d w 'x y' f %s", round*docs+i, long[:8000]))
		}
		for name, c := range cases {
			before := m.store.Work()
			require.Regexp(t, "^%", string(m.store.Apply(nil, m.encode(kvtest.Args(t, c.line)))), name)
			growth[name] = m.store.Work() - before - growth[name]
		}
	}
	for name, c := range cases {
		assert.Greater(t, growth[name], docs*parts*c.each, name)
	}
	m.expect("FT.AGGREGATE i none APPLY 1 AS "+long, "ERR the name of a property has at most...",
		"FT.AGGREGATE i none LOAD 1 "+long, "ERR the name of a property has at most...")
}
