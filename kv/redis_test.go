package kv_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
)

// recordings returns the scripts of all types.
func recordings(tb testing.TB) []golden.Script {
	tb.Helper()
	return recordingsIn(tb, "redis")
}

func recordingsIn(tb testing.TB, dir string) (scripts []golden.Script) {
	tb.Helper()
	files, _ := filepath.Glob("testdata/" + dir + "/*.txt")
	require.NotEmpty(tb, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(tb, err)
		scripts = append(scripts, golden.ParseScripts(string(text))...)
	}
	return scripts
}

// The expected replies are recordings of Redis 7.0.15. To compare with a real
// Redis, or to record again after a change:
//
//	cd tests/compat && go test -run TestRepliesAreThoseOfARealRedis [-compat.record]
func TestRepliesMatchRedisRecording(t *testing.T) {
	for _, script := range recordings(t) {
		t.Run(script.Name, func(t *testing.T) {
			m := newMachine(t)
			m.maxValue = 8 << 20 // the setting of the recorded Redis
			for _, step := range script.Steps {
				reply := m.do(step.Line)
				switch step.Mark {
				case '~':
					require.Equal(t, resp.KindInt, read(t, []byte(reply)).Kind, step.Line)
				case '?':
					v := read(t, []byte(reply))
					slices.SortFunc(v.Elems, func(a, b resp.Value) int { return strings.Compare(string(a.Str), string(b.Str)) })
					require.Equal(t, step.Reply, golden.OneLine(string(resp.AppendValue(nil, v))), step.Line)
				default:
					require.Equal(t, step.Reply, golden.OneLine(reply), step.Line)
				}
			}
			require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
		})
	}
}
