package str_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/kvtest"
)

func TestLongStringsCostTheirTouchedPages(t *testing.T) {
	m := kvtest.New(t)
	m.Do("SETRANGE k 8000000 x")
	for _, line := range []string{
		"APPEND k x", "SETRANGE k 4092 xy", "GETRANGE k 4000 4200", "SETBIT k 9999999 1", "GETBIT k 9999999", "STRLEN k",
		"BITFIELD k INCRBY u8 0 1 INCRBY u8 60000000 1", "BITCOUNT k 5 9", "BITPOS k 1", "EXPIRE k 100", "PERSIST k",
		"OBJECT ENCODING k", "OBJECT REFCOUNT k", "INCR k", "DELIFEQ k x", "LCS k k", "RENAME k other",
	} {
		var before, after runtime.MemStats
		work := m.Store.Work()
		runtime.ReadMemStats(&before)
		m.Do(line)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20), line)
		require.Less(t, m.Store.Work()-work, int64(32<<10), line)
	}
}

func TestBitsBeyondTheLargestValue(t *testing.T) {
	m := kvtest.New(t)
	m.MaxValue = 10
	require.Contains(t, m.Do("SETBIT k 80 1"), "bit offset")
	require.Contains(t, m.Do("BITFIELD k SET u1 79 1 SET u2 79 1"), "max-value-bytes")
	require.Equal(t, ":0\r\n", m.Do("SETBIT k 79 1"))
}

func TestLCSIsBounded(t *testing.T) {
	m := kvtest.New(t)
	m.MaxValue = 128 << 20
	m.Do("SETRANGE {k}1 9997 x")
	m.Do("SETRANGE {k}2 1675 x")
	require.Equal(t, ":1676\r\n", m.Do("LCS {k}1 {k}2 LEN"), "64 MiB of table")
	require.Contains(t, m.Do("LCS {k}1 {k}1 LEN"), "-ERR Insufficient memory")
	m.MaxValue = 1 << 20
	require.Contains(t, m.Do("LCS {k}1 {k}2"), "-ERR Insufficient memory, transient memory for LCS exceeds max-value-bytes")
}

func TestARememberedCountHasTheSamePriceAndIsNeverStale(t *testing.T) {
	m := kvtest.New(t)
	for i := range 5 {
		m.Do(fmt.Sprint("PFADD p element", i))
		var prices [2]int64
		for round := range prices {
			before := m.Store.Work()
			require.Equal(t, fmt.Sprintf(":%d\r\n", i+1), m.Do("EVAL return(redis.call([[PFCOUNT]],[[p]])) 0"))
			prices[round] = m.Store.Work() - before
		}
		if i > 0 { // the first run compiles the script
			require.Positive(t, prices[0])
			require.Equal(t, prices[0], prices[1])
		}
	}
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }
