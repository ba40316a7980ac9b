package generic_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

// At level 0.4 these commands, except the last, took from 2 to 20 times as long as they paid for. TestPricesOfLoops in tests/compat
// compares the present prices with CPU time.
func TestSearchesAndPatternsPayForTheirTime(t *testing.T) {
	long := strings.Repeat("x", 2000)
	for _, c := range []struct {
		name, fill, line string
		before, after    int64 // the work at the levels 0.4 and 0.5
	}{
		{"prefix among many keys", "for i=1,40000 do r('SET','k'..i,i) end", "KEYS z*", 963790, 3006313},
		{"long prefix", "for i=1,100 do r('SET',ARGV[1]..i,i) end", "KEYS " + long + "z*", 10383, 69304},
		{"long name", "r('SET','k',1)", "KEYS " + long, 528, 6528},
		{"pattern of KEYS", "r('SET',ARGV[1],1)", "KEYS *xxxxz", 20976, 40945},
		{"pattern of SCAN", "r('SET',ARGV[1],1)", "SCAN 0 MATCH *xxxx[z]", 25113, 49074},
		{"pattern of HSCAN", "r('HSET','h',ARGV[1],1)", "HSCAN h 0 MATCH *xxxxz", 21394, 42139},
		{"draw among long keys", "for i=1,4100 do r('SET','{t}'..ARGV[1]..i,i) end", "RANDOMKEY", 6216, 13386},
		{"intersection", "for i=1,10000 do r('SADD','s','m'..i) end", "SINTERCARD 2 s s", 101250, 201250},
		{"all keys", "for i=1,100 do r('SET','k'..i,i) end", "KEYS *", 23968, 24068},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := kvtest.New(t)
			m.Store.RaiseLevel(release.Fourth)
			require.Equal(t, "_\r\n", m.Do(`EVAL "local r=redis.call `+c.fill+`" 0 `+long))
			logged := func() int64 {
				before := m.Store.Work()
				require.NotContains(t, m.Do(`DISKV.EXEC "" 0 `+strconv.Itoa(len(strings.Fields(c.line)))+" "+c.line), "ERR")
				return m.Store.Work() - before
			}
			assert.Equal(t, c.before, logged(), "prices belong to the log format")
			m.Store.RaiseLevel(release.Fifth)
			assert.Equal(t, c.after, logged())
		})
	}
}
