package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// counting returns a text for each number from first to last, in either direction.
func counting(format string, first, last int) string {
	var b strings.Builder
	for i := range max(first, last) - min(first, last) + 1 {
		if first > last {
			i = -i
		}
		fmt.Fprintf(&b, " "+format, first+i)
	}
	return b.String()
}

// effectsAfter returns the digest of the last command at level 0.2.
func effectsAfter(t *testing.T, lines ...string) uint64 {
	t.Helper()
	m := newMachine(t).atSecondLevel()
	m.mustDo(lines...)
	return m.store.Effects()
}

func TestDigestFollowsFromTheResult(t *testing.T) {
	for command, format := range map[string]string{"SADD k": "m%d", "HSET k": "f%[1]d v%[1]d", "ZADD k": "%[1]d m%[1]d"} {
		inBulk := effectsAfter(t, command+counting(format, 1, 1), command+counting(format, 2000, 2))
		require.Equal(t, inBulk, effectsAfter(t, command+counting(format, 1, 1999), command+counting(format, 2000, 2000)), command)
		require.NotEqual(t, inBulk, effectsAfter(t, command+counting(format, 1, 1998), command+counting(format, 2000, 2000)), command)
	}
	require.Equal(t,
		effectsAfter(t, "RPUSH k"+counting("%d", 1, 200), "RPUSH k"+counting("%d", 201, 300)),
		effectsAfter(t, "RPUSH k"+counting("%d", 101, 300), "LPUSH k"+counting("%d", 100, 1)))
}

// Scripts are the likeliest cause of a difference between members.
func TestDigestCoversTheValuesOfScripts(t *testing.T) {
	for index := 0; index < 300; index += 37 {
		set := func(value string) uint64 {
			return effectsAfter(t, "RPUSH k"+counting("%d", 1, 300), fmt.Sprintf(`EVAL "redis.call('lset','k',%d,'%s')" 0`, index, value))
		}
		require.NotEqual(t, set("a"), set("b"), index)
	}
}

func TestDigestFindsAnOldDifference(t *testing.T) {
	const n = 100
	for _, index := range []int{0, 41, n - 2} {
		a, b := newMachine(t).atSecondLevel(), newMachine(t).atSecondLevel()
		a.mustDo("RPUSH k"+counting("%d", 1, n), fmt.Sprint("LSET k ", index, " a"))
		b.mustDo("RPUSH k"+counting("%d", 1, n), fmt.Sprint("LSET k ", index, " b"))
		differences := 0
		for range 2 * n {
			a.mustDo("LSET k -1 x")
			b.mustDo("LSET k -1 x")
			if a.store.Effects() != b.store.Effects() {
				differences++
			}
		}
		require.Positive(t, differences, index)
	}
}
