package kv_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/work"
)

const (
	workingMemory = 1 << 20
	noMemory      = "-" + work.ErrMemory + "\r\n"
)

// newBounded returns a machine with little working memory. The key v has a quarter of it.
func newBounded(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(release.Second)
	m.store.LimitWorkingMemory(workingMemory)
	m.do(fmt.Sprintf("SETRANGE v %d x", workingMemory/4-1))
	return m
}

// loop runs a script that repeats a body with the variable i.
func (m *machine) loop(n int, body string) string {
	m.t.Helper()
	source := fmt.Sprintf("local call = redis.call for i = 1, %d do %s end return 1", n, body)
	return m.doArgs([][]byte{[]byte("EVAL"), []byte(source), []byte("0")})
}

func TestCommandsBeyondTheirWorkingMemoryChangeNothing(t *testing.T) {
	for name, body := range map[string]string{
		"new keys":           `call('set', 'k'..i, 1)`,
		"one growing list":   `call('rpush', 'l', ('x'):rep(200))`,
		"one growing string": `call('setrange', 'v', 4000 * i, 'x')`,
		"renamed values":     `call('bitop', 'not', 'k', 'v') call('rename', 'k', 'k'..i)`,
		"copied values":      `call('bitop', 'not', 'k', 'v') call('copy', 'k', 'k'..i) call('del', 'k')`,
		"publications":       `call('publish', 'c', i)`,
		"flushed databases":  `call('set', 'k', 1) call('flushall')`,
		"a gap":              `call('setbit', 'b', 9000000, 1)`,
	} {
		t.Run(name, func(t *testing.T) {
			m := newBounded(t)
			m.store.Listen(func(kv.Publication) { t.Error("a refused command has published") })
			before := m.store.Digest()
			require.Equal(t, noMemory, m.loop(20_000, body))
			m.store.Begin(m.slot-1, m.now) // the digest includes the slot
			require.Equal(t, before, m.store.Digest())
		})
	}
}

func TestRepeatedChangesOfAKeyNeedNoMoreMemory(t *testing.T) {
	for name, body := range map[string]string{
		"a counter":              `call('incr', 'n')`,
		"many counters":          `call('incr', 'n'..i % 100)`,
		"pushes":                 `call('rpush', 'l', i)`,
		"a key that comes again": `call('set', 'q', i) call('del', 'q')`,
		"a large value":          `if i % 500 == 0 then call('bitop', 'not', 'v', 'v') end`,
		"large values that go":   `if i % 500 == 0 then call('bitop', 'not', 'k'..i, 'v') call('del', 'k'..i) end`,
	} {
		require.Equal(t, ":1\r\n", newBounded(t).loop(5000, body), name)
	}
}

func TestTheJournalDropsReplacedValues(t *testing.T) {
	live := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}
	m := newBounded(t)
	var atCommit uint64
	m.store.Listen(func(kv.Publication) { atCommit = live() })
	before := live()
	m.loop(40, `call('bitop', 'not', 'k'..i, 'v') call('del', 'k'..i) call('bitop', 'not', 'v', 'v') if i == 40 then call('publish', 'c', i) end`)
	require.NotZero(t, atCommit)
	require.Less(t, atCommit, before+4*workingMemory)
}

func TestOldValuesTakeNoWorkingMemory(t *testing.T) {
	m := newBounded(t)
	for i := range 20 {
		m.do(fmt.Sprintf("SETRANGE long %d x", (i+1)*workingMemory/4))
	}
	for _, line := range []string{"SETBIT long 0 1", "EXPIRE long 100", "RENAME long other", "COPY other long", "DEL long", "FLUSHALL"} {
		require.NotEqual(t, byte('-'), m.do(line)[0], line)
	}
}

func TestRepliesAreWorkingMemory(t *testing.T) {
	m := newBounded(t)
	value := strings.Repeat("v", workingMemory/4)
	require.Greater(t, len(m.doArgs(bytesOf("GETSET v "+value))), len(value))
	transaction := func(n int) string {
		commands := [][][]byte{args(t, "INCR n")}
		for range n {
			commands = append(commands, args(t, "GET v"))
		}
		return m.doArgs(kv.TransactionArgs(nil, nil, commands))
	}
	require.Contains(t, transaction(1), value)
	require.Equal(t, noMemory, transaction(3))
	require.Equal(t, ":2\r\n", m.do("INCR n"))
}

func TestEventsAreWorkingMemoryWithoutAListenerToo(t *testing.T) {
	m := newBounded(t)
	m.do("DISKV.SETTINGS notify-keyspace-events KEA")
	require.Equal(t, noMemory, m.loop(10_000, `call('incr', 'n')`))
}

func TestTheFirstLevelHasNoWorkingMemory(t *testing.T) {
	m := newMachine(t)
	m.store.LimitWorkingMemory(1)
	require.Equal(t, "+OK\r\n", m.do("SET k v"))
}

func TestLargeBatchesOfAConsumerGroup(t *testing.T) {
	const n = 20_000 // more than one batch of rows
	m := newBounded(t)
	m.store.LimitWorkingMemory(0)
	for i := range n {
		m.doArgs(bytesOf(fmt.Sprint("XADD s ", i+1, " f v")))
	}
	ids := func(from, to int) (list string) {
		var b strings.Builder
		for i := from; i <= to; i++ {
			fmt.Fprint(&b, " ", i)
		}
		return b.String()
	}
	run := func(line string) string { return m.doArgs(bytesOf(line)) }
	for _, group := range []string{"g", "h"} {
		m.do("XGROUP CREATE s " + group + " 0")
		require.Contains(t, m.do("XREADGROUP GROUP " + group + " c STREAMS s >")[:40], fmt.Sprintf("*%d\r\n", n))
	}
	m.do("XREADGROUP GROUP g c STREAMS s 0")
	require.Equal(t, n, strings.Count(m.do("XPENDING s g - + 100000 c"), ":2\r\n"), "deliveries")
	require.Equal(t, fmt.Sprintf(":%d\r\n", n-1), run("XACK s g"+ids(2, n)))
	require.Equal(t, fmt.Sprintf(":%d\r\n", n), m.do("XGROUP DELCONSUMER s h c"))
	require.Equal(t, fmt.Sprintf(":%d\r\n", n-2), run("XDEL s"+ids(3, n)))
	require.Equal(t, ":2\r\n", m.do("XLEN s"))
	require.Contains(t, m.do("XPENDING s g"), "*4\r\n:1\r\n")
	require.Contains(t, m.do("XPENDING s h"), "*4\r\n:0\r\n")
}

// bytesOf splits a line of any length at its spaces.
func bytesOf(line string) [][]byte { return bytes.Fields([]byte(line)) }
