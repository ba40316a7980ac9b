package kv_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// beginLong returns a read that has moved to a view.
func (m diskMachine) beginLong(line string) *kv.LongRead {
	_, long, _ := m.Store.QueryOn(kv.QueryTerms{Long: true, Allowance: 1}, nil, m.Now, new(kv.Command{Args: args(m.T, line)}).Append(nil))
	require.NotNil(m.T, long, line)
	m.T.Cleanup(long.Close)
	return long
}

func TestLongReadsStreamColdValues(t *testing.T) {
	m, value := withDisk(kvtest.New(t)), strings.Repeat("v", 60<<10)
	m.Expect("FT.CREATE i SCHEMA n NUMERIC", "OK")
	keys := ""
	for i := range 40 {
		m.Expect(fmt.Sprintf("SET s%d %s", i, value), "OK", fmt.Sprintf("HSET h%d n 1 f %s", i, value), "2")
		m.Expect(fmt.Sprintf(`JSON.SET j%d $ '"%s"'`, i, value), "OK", fmt.Sprint("RPUSH l ", i), ":")
		keys += fmt.Sprint(" #", i)
	}
	m.spill()
	all := func(prefix string) string { return strings.ReplaceAll(keys, "#", prefix) }
	for _, line := range []string{"MGET" + all("s"), "FT.MGET i" + all("h"), "JSON.MGET" + all("j") + " $", "SORT_RO l BY h*->n GET s*"} {
		long, sent := m.beginLong(line), 0
		for part := range long.Parts {
			sent += len(part)
		}
		require.Greater(t, sent, 40*len(value), line)
		require.Less(t, long.Memory(), int64(sent/2), line)
	}
}

func TestSortedSearchKeepsNoColdDocument(t *testing.T) {
	const documents, length = 4000, 900
	m := withDisk(kvtest.New(t))
	m.Expect("FT.CREATE i SCHEMA name TAG", "OK")
	m.Expect(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('hset', i, 'name', i, 'f', ('v'):rep(%d)) end return 1" 0`, documents, length), ":1")
	m.spill()
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	long := m.beginLong(fmt.Sprint("FT.SEARCH i * NOCONTENT SORTBY name LIMIT 0 ", documents))
	var grown []int64
	before := live()
	for part := range long.Parts {
		if len(part) > 0 {
			grown = append(grown, live()-before)
		}
	}
	require.Greater(t, len(grown), 1, "the first part leaves while the read has its matches")
	require.Less(t, grown[0], int64(documents*length/2))
}

func TestRestoreDeclaresTheValueThatTheFeedCompares(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.Expect("HSET h f "+valueNumber(0), "1")
	m.spill()
	encoded := new(kv.Command{Args: args(t, "RESTORE h 0 payload REPLACE")}).Append(nil)
	require.Empty(t, m.Store.Values().Needs(nil, encoded, 1<<20))
	m.Expect("DISKV.FEED seed", ":")
	require.Len(t, m.Store.Values().Needs(nil, encoded, 1<<20), 1)
}
