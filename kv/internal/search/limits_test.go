package search_test

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

const (
	vectorField = " v VECTOR FLAT 6 TYPE FLOAT32 DIM 16384 DISTANCE_METRIC L2"
	vectorBytes = 66 << 10 // of a document in the index, rounded up
	countAll    = "FT.SEARCH i * LIMIT 0 0"
	paused      = `OOM index "i" is paused...`
	reserve     = 4 << 20 // above a small limit
)

// each runs Lua for i from 1 to n.
func each(n int, body string) string { return fmt.Sprintf(`EVAL "for i = 1, %d do %s end" 0`, n, body) }

// withVectors stores n hashes with a vector and a wrong number, and sets a limit that leaves 1 MiB free.
func (m *machine) withVectors(n int) *machine {
	m.expect(each(n, "redis.call('HSET', i, 'v', ('aaaa'):rep(16384), 'n', 'wrong')"), "nil")
	m.limit = m.store.Memory() + 1<<20
	return m
}

func (m *machine) setTags(key string, n int) {
	m.tb.Helper()
	m.begin()
	args := append(kvtest.Args(m.tb, "HSET "+key+" t"), []byte(numbered(key+"%x,", n)))
	require.Equal(m.tb, ":1\r\n", string(m.store.Apply(nil, m.encode(args))))
}

func (m *machine) configure(settings string) {
	m.user = kv.Member
	m.expect("DISKV.SETTINGS "+settings, "OK")
	m.user = ""
}

func (m *machine) requireWithin(excess int64) {
	m.tb.Helper()
	require.LessOrEqual(m.tb, m.store.Memory(), m.limit+excess)
}

func TestAScanPausesAtTheLimitAndResumes(t *testing.T) {
	const vectorField = vectorField + " INDEXMISSING"
	const countAll = "FT.SEARCH i -ismissing(@v) LIMIT 0 0 DIALECT 2"
	for _, lines := range [][]string{
		{"FT.CREATE i SCHEMA" + vectorField, "OK"},
		{"FT.CREATE i SCHEMA t TAG", "OK", "FT.ALTER i SCHEMA ADD" + vectorField, "OK"},
	} {
		m := newMachine(t).withVectors(60)
		m.expect(lines...)
		m.expect(countAll, paused, `EVAL "return redis.call('FT.SEARCH', 'i', 'ismissing(@v)', 'DIALECT', 2)" 0`, paused)
		m.requireWithin(vectorBytes)
		require.Contains(t, m.do("FT.INFO i"), "indexing_paused 1")
		_, wantsBatch := m.store.NextExpiry()
		require.False(t, wantsBatch, "an idle leader must not spin")

		m.store = kvtest.CopyOf(t, restart(t, m.store))
		m.store.Begin(m.store.Slot()+1, int64(m.now)) // no batch, so the restored store knows no limit
		m.requireWithin(vectorBytes)
		m.expect(countAll, paused, each(30, "redis.call('DEL', i)"), "nil")
		due, _ := m.store.NextExpiry()
		require.EqualValues(t, m.now, due)
		m.now += time.Millisecond
		m.expect(countAll, "[30]")
	}
}

func TestScansBehindAPausedOnePauseToo(t *testing.T) {
	m := newMachine(t).withVectors(300)
	m.limit = 0
	m.begin()
	for _, name := range []string{"a", "i"} {
		m.store.Apply(nil, m.encode(kvtest.Args(t, "FT.CREATE "+name+" SCHEMA"+vectorField)))
	}
	m.limit = m.store.Memory()
	m.expect(countAll, paused, "FT.DROPINDEX a", "OK")
	m.begin()
	m.expect(countAll, "[300]")
}

func TestAPausedIndexCanBeDroppedWithItsKeys(t *testing.T) {
	m := newMachine(t).withVectors(60)
	m.store.LimitWorkingMemory(1 << 20)
	m.expect("HSET invalid v x", "1", "FT.CREATE i SCHEMA"+vectorField, "OK", countAll, paused, "FT.DROPINDEX i DD", "OK", "KEYS *", "[invalid]")
}

func TestACacheEvictsForAScan(t *testing.T) {
	m := newMachine(t).withVectors(60)
	m.configure("maxmemory-policy allkeys-random")
	m.expect("FT.CREATE i SCHEMA"+vectorField, "OK")
	for turn := 0; m.store.Indexes()[0].Progress < 1; turn++ {
		require.Less(t, turn, 60)
		require.False(t, m.store.Indexes()[0].Paused)
		m.requireWithin(m.limit/32 + vectorBytes)
		m.store.Apply(nil, m.store.Eviction(m.limit, int64(m.now)))
		m.begin()
	}
	m.expect(countAll, "["+m.do("DBSIZE")+"]")
}

func TestIndexesOfACommandAreWorkingMemory(t *testing.T) {
	const refusal = "OOM not executed: the command needs more working memory..."
	m := newMachine(t).withVectors(300)
	m.limit = 0
	m.store.LimitWorkingMemory(1 << 20)
	m.expect(`EVAL "redis.call('FT.CREATE', 'i', 'SCHEMA`+strings.ReplaceAll(vectorField, " ", "', '")+`') redis.call('FT.SEARCH', 'i', '*', 'NOCONTENT')" 0`, refusal)
	for i := range 20 {
		m.expect(fmt.Sprint("FT.CREATE i", i, " PREFIX 1 new SCHEMA", vectorField), "OK")
	}
	m.expect("COPY 1 new", refusal)
}

// A full group takes these commands, and each brings a document into the index.
func TestNoChangeOnAFullMemberGrowsAnIndexWithoutBound(t *testing.T) {
	for name, c := range map[string]struct{ schema, line string }{
		"an expiry before the scan":  {"SCHEMA", "EXPIRE %d 1000"},
		"an expiry of a skipped key": {"SKIPINITIALSCAN SCHEMA", "EXPIRE %d 1000"},
		"a wrong field is deleted":   {"SCHEMA n NUMERIC", "HDEL %d n"},
		"a wrong field expires":      {"SCHEMA n NUMERIC", "HPEXPIRE %d 1 FIELDS 1 n"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t).withVectors(120)
			m.expect("FT.CREATE i "+c.schema+vectorField, "OK")
			for i := range 120 {
				require.Equal(t, "1", strings.Trim(m.do(fmt.Sprintf(c.line, i+1)), "[]"))
				m.now += time.Second
				m.begin()
				m.requireWithin(reserve + vectorBytes)
			}
			m.store = restart(t, m.store)
			m.limit = 0
			m.begin()
			m.expect(countAll, "[120]")
		})
	}
}

func TestMovesIntoAnIndexEndAtTheReserve(t *testing.T) {
	m := newMachine(t).withVectors(120)
	m.expect("SWAPDB 0 1", "OK", "FT.CREATE i SCHEMA"+vectorField, "OK")
	m.db = 1
	for i := range 119 {
		m.do(fmt.Sprint("MOVE ", i+1, " 0"))
	}
	m.expect("MOVE 120 0", kv.OutOfMemory)
	m.requireWithin(reserve)
}

func TestADocumentBeyondTheWorkingMemoryStaysOut(t *testing.T) {
	for name, c := range map[string]struct{ schema, write string }{
		"tags":    {"SCHEMA t TAG", "HSET %s t " + numbered("%x,", 5000)},
		"words":   {"SCHEMA t TEXT", "HSET %s t " + numbered("%x,", 5000)},
		"fields":  {"SCHEMA" + numbered(" t AS t%d TAG", 50), "HSET %s t " + numbered("%x,", 100)},
		"numbers": {"ON JSON SCHEMA $[*] AS n NUMERIC", "JSON.SET %s $ [" + numbered("%d,", 6000) + "0]"},
		"graphs":  {"ON JSON SCHEMA $[*] AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 M 512", "JSON.SET %s $ [" + numbered("[%d],", 300) + "[0]]"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.do(fmt.Sprintf(c.write, "scanned"))
			m.store.LimitWorkingMemory(1 << 20)
			m.expect("FT.CREATE i "+c.schema, "OK")
			m.requireCounts(0, 1)
			m.store = kvtest.CopyOf(t, m.store) // the verdict outlasts the bound of its batch
			m.do(fmt.Sprintf(c.write, "added"))
			m.requireCounts(0, 2)
			m.expect("DEL scanned added", "2")
			m.requireCounts(0, 0)
		})
	}
}

func TestIndexWorkFailsNoDeletion(t *testing.T) {
	for _, line := range []string{"DEL k", "UNLINK k", "HDEL k t", "HDEL k u", "EXPIRE k 0", "EXPIRE k 9", "FT.DEL i k", `EVAL "return redis.call('DEL', 'k')" 0`} {
		m := newMachine(t)
		m.setTags("k", 3000)
		m.expect("HSET k u 1", "1", "FT.CREATE i SCHEMA t TAG", "OK")
		m.configure("command-time-limit 1")
		m.store.LimitWorkingMemory(256 << 10)
		m.limit = 1
		m.expect(line, "1")
		require.InDelta(t, 1, m.store.Indexes()[0].Progress, 0, line)
		m.store = restart(t, m.store)
	}
}

func TestTheIndexWorkOfDeletionsIsBounded(t *testing.T) {
	m := newMachine(t)
	m.store.LimitWorkingMemory(32 << 20) // so each change of a tag must weigh the long one
	m.expect("FT.CREATE i SCHEMA t TAG "+numbered("%d TAG ", 51), "OK", each(50, "redis.call('HSET', 'k', i, 1)"), "nil",
		each(1, "redis.call('HSET', 'k', 't', ('x'):rep(3e6))"), "nil")
	m.configure("command-time-limit 100")
	before := m.store.Work()
	m.expect(each(50, "redis.call('HDEL', 'k', i)"), "nil")
	require.Less(t, m.store.Work()-before, int64(1100<<20))
	require.NotZero(t, m.store.Stalled(), "the commands behind it need a fresh time")
	kvtest.EndStall(m.store)
	m.requireCounts(1, 0)
	m.expect(each(2, "redis.call('COPY', 'k', 'c') redis.call('DEL', 'c')"), "ERR not executed: the command exceeds command-time-limit...")
}

func TestIndexesOfLevelThreeGetTheirBounds(t *testing.T) {
	m := machineAt(t, release.Indexes).withVectors(400)
	m.expect("FT.CREATE i SCHEMA"+vectorField, "OK")
	require.Greater(t, m.store.Memory(), m.limit+reserve, "the old log replays as it was written")
	m.store.RaiseLevel(release.BoundedIndexes)
	m.expect(countAll, paused)
	m.requireWithin(vectorBytes)

	m = machineAt(t, release.Indexes)
	m.setTags("large", 8000)
	m.expect("HSET small t x", "1", "FT.CREATE i SCHEMA t TAG", "OK")
	m.store.LimitWorkingMemory(1 << 20)
	m.expect("DEL large", "OOM...")
	m.store.RaiseLevel(release.BoundedIndexes)
	m.expect("DEL large", "1")
	m.store = kvtest.CopyOf(t, m.store)
	m.requireCounts(1, 0)
}

func TestARestoredGroupScansWithinItsOwnLimit(t *testing.T) {
	m := newMachine(t).withVectors(300)
	small := m.limit
	m.limit = 0
	m.expect("FT.CREATE i SCHEMA"+vectorField, "OK", countAll, "[300]", "FT.CREATE j SCHEMA n TAG", "OK")
	m.store.ForgetOrigins()
	m.store = kvtest.CopyOf(t, m.store)
	m.limit = small
	m.expect(countAll, paused, "FT.SEARCH j * LIMIT 0 0", "[300]")
	m.requireWithin(vectorBytes)
	m.limit = 0
	m.begin()
	m.expect(countAll, "[300]")
}

func TestRebuildingManyTermsTakesLittleMemory(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TAG", "OK")
	for i := range 300 {
		m.setTags(fmt.Sprint(i, "k"), 1000)
	}
	records := kvtest.Records(t, m.store.Image())
	want := m.store.Indexes()
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	runtime.GC()
	before := live()
	restored, err := kvtest.Restore(records)
	require.NoError(t, err)
	require.Less(t, live()-before, m.store.Memory()+24<<20, "at the last collection within the restore")
	require.Equal(t, want, restored.Indexes())
	m.store = restart(t, restored)
	m.expect("FT.SEARCH i @t:{0k1|299k1} NOCONTENT", "[2 0k 299k]")
}
