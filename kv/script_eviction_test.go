package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
)

// scriptsThatFit is about the number of padded scripts that each kind holds in a crowded machine.
const scriptsThatFit = 40

func newCrowded(t *testing.T, level release.Level) *scripted {
	t.Helper()
	m := newScripted(t, level)
	m.Store.LimitMemory(4 << 20)
	return m
}

// padded returns a script of 55 kB that returns a number.
func padded(n int) string { return fmt.Sprintf("return %d --%s", n, strings.Repeat("x", 55_000)) }

func (m *scripted) has(source string) bool {
	return m.try("SCRIPT", "EXISTS", sha(source)) == "*1\r\n:1\r\n"
}

// waysToStore has the ways in which programs send a new script.
var waysToStore = map[string]func(m *scripted, source string){
	"EVAL":          func(m *scripted, source string) { m.log("EVAL", source, "0") },
	"EVAL, EVALSHA": func(m *scripted, source string) { m.log("EVAL", source, "0"); m.log("EVALSHA", sha(source), "0") },
	"LOAD, EVALSHA": func(m *scripted, source string) { m.log("EVALSHA", m.load(source), "0") },
}

func TestAScriptInUseOutlastsGeneratedOnes(t *testing.T) {
	const hot, rounds = "return 7", 4 * scriptsThatFit
	for way, store := range waysToStore {
		for name, call := range map[string]func(*scripted) (reply string, logged bool){
			"trial":     func(m *scripted) (string, bool) { return m.call("EVALSHA", sha(hot), "0") },
			"read-only": func(m *scripted) (string, bool) { return m.try("EVALSHA_RO", sha(hot), "0"), false },
			"transaction": func(m *scripted) (string, bool) {
				return m.log(execWords([]string{"EVALSHA", sha(hot), "0"})...), false
			},
			"replica": func(m *scripted) (string, bool) {
				m.terms.AtReplica = true
				return m.try("EVALSHA", sha(hot), "0"), false
			},
		} {
			m, fsyncs := newCrowded(t, release.Current), 0
			store(m, hot)
			for i := range rounds {
				store(m, padded(i))
				if i%4 != 0 {
					continue
				}
				reply, logged := call(m)
				require.Contains(t, reply, ":7\r\n", "%s, %s, round %d", way, name, i)
				if logged {
					fsyncs++
				}
			}
			require.False(t, m.has(padded(0)))
			require.LessOrEqual(t, fsyncs, rounds/8, way)
		}
	}
}

func TestBelowTheLevelTheOldestScriptLeaves(t *testing.T) {
	m := newCrowded(t, release.Sixth)
	m.log("EVAL", "return 7", "0")
	for i := range 2 * scriptsThatFit {
		m.log("EVAL", padded(i), "0")
		require.NotEmpty(t, m.try("EVALSHA", sha("return 7"), "0"))
		m.log("EVALSHA", sha("return 7"), "0")
	}
	require.False(t, m.has("return 7"))
}

func TestScriptsInUseMayFillMostOfTheirShare(t *testing.T) {
	const inUse = scriptsThatFit * 3 / 4
	m := newCrowded(t, release.Current)
	round := func(first int) (fsyncs int) {
		for i := first; i < first+inUse; i++ {
			reply, logged := m.call("EVALSHA", sha(padded(i)), "0")
			require.Equal(t, fmt.Sprintf(":%d\r\n", i), reply)
			if logged {
				fsyncs++
			}
		}
		return fsyncs
	}
	for _, first := range []int{1000, 2000} { // a new release of the application has other scripts
		for i := range inUse {
			m.call("EVALSHA", m.load(padded(first+i)), "0")
		}
		round(first)
		require.Zero(t, round(first), "without new scripts, no call needs the log")
		for i := range scriptsThatFit {
			m.load(padded(first + 100 + i))
			round(first)
		}
	}
}

func TestARestoredMemberEvictsTheSameScripts(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	m, restored := newCrowded(t, release.Sixth), newCrowded(t, release.Sixth)
	for i := range 600 {
		source := padded(chance.IntN(1 + chance.IntN(4*scriptsThatFit)))
		words := [][]string{{"EVAL", source, "0"}, {"SCRIPT", "LOAD", source}, {"EVALSHA", sha(source), "0"}}[chance.IntN(3)]
		require.Equal(t, m.log(words...), restored.log(words...))
		if i == 100 {
			m.Store.RaiseLevel(release.Current)
			restored.Store.RaiseLevel(release.Current)
		}
		if i%15 == 0 {
			restored.Store = copyOf(t, restored.Store)
			restored.Store.LimitMemory(4 << 20)
			require.Equal(t, m.Store.Digest(), restored.Store.Digest(), i)
		}
	}
}

func TestTheUsageOfScriptsHasGoldenBytes(t *testing.T) {
	m := newScripted(t, release.Sixth)
	m.log("EVAL", "--a", "0")
	m.log("EVAL", "--b", "0")
	m.Store.RaiseLevel(release.KeptScripts)
	m.log("EVALSHA", sha("--a"), "0")
	m.log("EVALSHA", m.load("--c"), "0")
	m.load("--d")
	require.Contains(t, records(t, m.Store.Image()), golden.Hex(`0a000000 04000000
		00 03000000 2d2d62 // of EVAL, from an earlier period
		80 03000000 2d2d61 // called
		41 03000000 2d2d64 // loaded, and added
		c1 03000000 2d2d63 // loaded, added and called`))
}
