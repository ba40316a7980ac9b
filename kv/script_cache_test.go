package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

// largeScript returns a script of about 16 kB with a last statement.
func largeScript(last string) string {
	return strings.Repeat("if ARGV[9] then return redis.call('get', 'k') end\n", 320) + last
}

// loadLarge loads n such scripts, each of which returns its number.
func (m *scripted) loadLarge(n int) (shas []string) {
	for i := range n {
		shas = append(shas, m.load(largeScript(fmt.Sprint("return ", i))))
	}
	return shas
}

// requireCompiled requires that further calls of some scripts compile nothing.
func (m *scripted) requireCompiled(t *testing.T, command string, shas []string) {
	t.Helper()
	allocations := testing.AllocsPerRun(1, func() {
		for i, sha := range shas {
			require.Equal(t, fmt.Sprintf(":%d\r\n", i), m.try(command, sha, "0"))
		}
	})
	require.Less(t, allocations, float64(50*len(shas)))
}

func TestCompiledScriptsBorrowFreeMemory(t *testing.T) {
	const lent = 64 << 20
	m := newScripted(t, release.Current)
	m.Store.LimitMemory(4 << 20)
	shas := m.loadLarge(30)
	require.Zero(t, m.Store.Scripts().Lend(lent))
	m.requireCompiled(t, "EVALSHA", shas)
	require.Greater(t, m.Store.Scripts().Lend(lent), int64(1<<20))
	require.LessOrEqual(t, m.Store.Scripts().Lend(1<<20), int64(1<<20))

	m.Store.Scripts().Lend(lent)
	m.requireCompiled(t, "EVALSHA", shas)
	m.log("SCRIPT", "FLUSH")
	for range shas {
		m.Store.Scripts().Lend(lent)
	}
	require.Zero(t, m.Store.Scripts().Lend(lent), "flushed scripts return their memory")
}

func TestAReplayKeepsItsScriptsCompiled(t *testing.T) {
	m := newScripted(t, release.Current)
	m.Store.LimitMemory(100 << 20)
	m.requireCompiled(t, "EVALSHA", m.loadLarge(30))
}

func TestReadOnlyScriptsStayCompiled(t *testing.T) {
	m := newScripted(t, release.Current)
	var shas []string
	for i := range 30 {
		source := largeScript(fmt.Sprint("return ", i))
		m.try("EVAL_RO", source, "0")
		shas = append(shas, sha(source))
	}
	m.requireCompiled(t, "EVALSHA_RO", shas)
}

// execWords returns the words of a transaction.
func execWords(commands ...[]string) []string {
	words := []string{"DISKV.EXEC", "", "0"}
	for _, command := range commands {
		words = append(append(words, fmt.Sprint(len(command))), command...)
	}
	return words
}

func TestATransactionPaysForEachScriptOnce(t *testing.T) {
	sources := []string{largeScript("return redis.call('incr', 'a')"), largeScript("return redis.call('incr', 'b')")}
	for level, want := range map[release.Level]string{release.Sixth: "command-time-limit", release.Current: ":100\r\n:100\r\n"} {
		for _, loads := range []bool{false, true} {
			m := newScripted(t, level, "DISKV.SETTINGS command-time-limit 200")
			var calls [][]string
			for i := range 200 {
				source := sources[i%2]
				if i < 2 && loads {
					m.load(source)
				}
				if i < 2 && !loads || i%7 == 6 {
					calls = append(calls, []string{"EVAL", source, "0"})
				} else {
					calls = append(calls, []string{"EVALSHA", sha(source), "0"})
				}
			}
			require.Contains(t, m.log(execWords(calls...)...), want, level)
		}
	}
}
