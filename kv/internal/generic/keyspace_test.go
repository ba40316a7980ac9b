package generic_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/kv/internal/work"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

func TestMovingAKeyInvalidatesWatches(t *testing.T) {
	for line, changed := range map[string][]string{
		"FLUSHALL":              {"{k}1", "{k}2"},
		"RENAME {k}1 {k}2":      {"{k}1", "{k}2"},
		"RENAME {k}1 {k}3":      {"{k}1", "{k}3"},
		"RENAMENX {k}1 {k}3":    {"{k}1", "{k}3"},
		"COPY {k}1 {k}3":        {"{k}3"},
		"GETDEL {k}1":           {"{k}1"},
		"GETEX {k}1 EX 10":      {"{k}1"},
		"GETEX {k}1 PXAT 1":     {"{k}1"},
		"SETRANGE {k}1 3 x":     {"{k}1"},
		"MSETNX {k}3 x {k}4 x":  {"{k}3", "{k}4"},
		"INCRBYFLOAT {k}3 1":    {"{k}3"},
		"EXPIREAT {k}1 1":       {"{k}1"},
		"PEXPIREAT {k}1 9e":     {},
		"RENAMENX {k}1 {k}2":    {},
		"RENAME {k}1 {k}1":      {},
		"GETEX {k}1":            {},
		"COPY {k}1 {k}2":        {},
		"MSETNX {k}1 x {k}4 x":  {},
		"SETRANGE {k}1 3 \"\"":  {},
		"GETRANGE {k}1 0 -1":    {},
		"OBJECT REFCOUNT {k}1":  {},
		"LCS {k}1 {k}2":         {},
		"SETNX {k}1 x":          {},
		"INCRBYFLOAT {k}1 junk": {},
	} {
		for _, key := range []string{"{k}1", "{k}2", "{k}3", "{k}4"} {
			m := kvtest.New(t)
			m.Do("MSET {k}1 1 {k}2 2")
			token := kvtest.Read(t, []byte(m.Do("DISKV.WATCH "+key))).Str
			m.Do(line)
			reply := m.Do(fmt.Sprintf("DISKV.EXEC %s 1 %s %s 2 EXISTS %s", key, token, key, key))
			if slices.Contains(changed, key) {
				require.Equal(t, "_\r\n", reply, "%s changes %s", line, key)
			} else if len(changed) == 0 {
				require.NotEqual(t, "_\r\n", reply, "%s does not change %s", line, key)
			}
		}
	}
}

func TestKeysIsBounded(t *testing.T) {
	m := kvtest.New(t)
	// The keys are long, so that their bytes exceed the limit, not their
	// number.
	long := strings.Repeat("x", 60<<10)
	for i := range 300 {
		m.Do(fmt.Sprintf("SET {a}%d%s v", 1000+i, long))
	}
	require.Contains(t, m.Do("KEYS *"), "-"+work.ErrBudget+"\r\n")
	require.Equal(t, "-"+work.ErrBudget+"\r\n", m.Do("KEYS {a}*"))
	require.Contains(t, m.Do("KEYS {a}10*"), "*100\r\n")
	require.Equal(t, "*0\r\n", m.Do("KEYS {b}*"))
}

func TestPatternsAreBounded(t *testing.T) {
	m := kvtest.New(t)
	for i := range 20 {
		m.DoArgs([][]byte{[]byte("SET"), fmt.Appendf(nil, "{a}%d%s", i, strings.Repeat("a", 60<<10)), []byte("v")})
	}
	slow := []byte("*" + strings.Repeat("a", 30<<10) + "b")
	require.Equal(t, "-"+work.ErrBudget+"\r\n", m.DoArgs([][]byte{[]byte("KEYS"), slow}))
	require.Equal(t, "-"+work.ErrBudget+"\r\n", m.DoArgs([][]byte{[]byte("SCAN"), []byte("0"), []byte("MATCH"), slow}))
	class := []byte("*[" + strings.Repeat("b", 1<<20) + "]")
	require.Equal(t, "-"+work.ErrBudget+"\r\n", m.DoArgs([][]byte{[]byte("KEYS"), class}))
	require.Contains(t, m.Do("KEYS *a"), "*20\r\n")
}

func TestKeysScansOnlyThePatternPrefix(t *testing.T) {
	m := kvtest.New(t)
	for i := range 500 {
		m.Do(fmt.Sprintf("SET {tag}%d v", i))
		m.Do(fmt.Sprintf("SET other%d v", i))
	}
	for pattern, want := range map[string]int{
		"*": 1000, "{tag}*": 500, "{tag}1*": 111, "{ta*": 500, "{*": 500, "other1": 1, "other1?": 10, "{tag}1": 1, "none": 0, "{}*": 0, `\{tag}1`: 1,
	} {
		require.Len(t, kvtest.Read(t, []byte(m.DoArgs([][]byte{[]byte("KEYS"), []byte(pattern)}))).Elems, want, pattern)
	}
}

func TestRandomKeyDrawsFromAllKeys(t *testing.T) {
	draw := func(m *kvtest.Machine, n int) map[string]int {
		drawn := map[string]int{}
		for range n {
			v := kvtest.Read(t, []byte(m.Do("RANDOMKEY")))
			require.False(t, v.IsNull())
			drawn[string(v.Str)]++
		}
		return drawn
	}
	t.Run("of many shards", func(t *testing.T) {
		m := kvtest.New(t)
		for i := range 20 {
			m.Do(fmt.Sprintf("SET k%d v", i))
		}
		drawn := draw(m, 2000)
		require.Len(t, drawn, 20)
		for key, n := range drawn {
			require.InDelta(t, 100, n, 60, key)
		}
	})
	t.Run("of a large shard", func(t *testing.T) {
		m := kvtest.New(t)
		for i := range 10_000 {
			m.Do(fmt.Sprintf("SET {k}%05d v", i))
		}
		m.Do("SET {k} v")
		m.Do(`SET {k}0000 v`)
		m.Do("SET {k}00000\xff v")
		require.Greater(t, len(draw(m, 2000)), 1500)
	})
	t.Run("but not from those that have expired", func(t *testing.T) {
		m := kvtest.New(t)
		for i := range 2000 {
			m.Do(fmt.Sprintf("SET k%d v PX 1000", i))
		}
		m.Do("SET live v")
		m.Sleep(time.Second)
		require.Equal(t, map[string]int{"live": 5}, draw(m, 5))
		m.Do("DEL live")
		require.Equal(t, "_\r\n", m.Do("RANDOMKEY"))
	})
	t.Run("and says that there are none when the log says so", func(t *testing.T) {
		m := kvtest.New(t)
		m.Do("SET k v PX 1000")
		_, ok := kvtest.Query(t, m.Store, kvtest.Epoch+int64(time.Second), "RANDOMKEY")
		require.False(t, ok, "a time entry has to be chosen first")
	})
	t.Run("and never through the log", func(t *testing.T) {
		m := kvtest.New(t)
		c := kv.Command{Args: kvtest.Args(t, "RANDOMKEY")}
		require.Equal(t, "-ERR internal error: this command cannot go through the log\r\n", m.Apply(c.Append(nil)))
	})
}

// The benchmark shows for how long the largest KEYS delays all other commands.
func BenchmarkKeys(b *testing.B) {
	s := kv.New()
	s.Begin(1, 0)
	for i := range 1_000_000 {
		c := kv.Command{Args: [][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%012d", i*7919%1_000_000), []byte("v")}}
		s.Apply(nil, c.Append(nil))
	}
	c := kv.Command{Args: [][]byte{[]byte("KEYS"), []byte("*999")}}
	keys := c.Append(nil)
	b.ResetTimer()
	for b.Loop() {
		_, ok := s.Query(nil, 0, keys)
		require.True(b, ok)
	}
}

// The time depends on the number of shards, not on the number of keys.
func BenchmarkFlush(b *testing.B) {
	for _, keys := range []int{shard.Count, 20 * shard.Count} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			c := kv.Command{Args: [][]byte{[]byte("FLUSHALL")}}
			flush := c.Append(nil)
			for range b.N {
				b.StopTimer()
				s := kv.New()
				s.Begin(1, 0)
				for i := range keys {
					c := kv.Command{Args: [][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%012d", i), []byte("v")}}
					s.Apply(nil, c.Append(nil))
				}
				b.StartTimer()
				s.Apply(nil, flush)
				require.Zero(b, s.Keys())
			}
		})
	}
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }
