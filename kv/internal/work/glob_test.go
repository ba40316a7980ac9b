package work

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMatchIsTheGlobOfRedis(t *testing.T) {
	tests := []struct {
		pattern, s string
		want       bool
	}{
		{"*", "", true}, {"*", "abc", true}, {"", "", true}, {"", "a", false}, {"**", "a", true}, {"***", "", true},
		{"abc", "abc", true}, {"abc", "abcd", false}, {"abcd", "abc", false}, {"a?c", "abc", true}, {"a?c", "ac", false},
		{"?", "", false}, {"a*c", "abcbc", true}, {"a*c", "abcb", false}, {"*b*", "abc", true}, {"*b*d", "abcbcd", true},
		{"a*b*c*", "a__b__c__", true}, {"h[ae]llo", "hello", true}, {"h[ae]llo", "hillo", false}, {"h[^e]llo", "hallo", true},
		{"h[^e]llo", "hello", false}, {"h[a-c]llo", "hbllo", true}, {"h[c-a]llo", "hbllo", true}, {"h[a-c]llo", "hdllo", false},
		{"[a-]", "-", false}, {"[a-", "-", true}, {"[a-", "a", true}, {"[]a]", "a]", false}, {"[^]a]", "xa]", true}, {"[\\]]", "]", true},
		{"[\\-a]", "-", true}, {"[abc", "b", true}, {"[abc", "d", false}, {"[", "[", false}, {"[^", "x", true},
		{"\\*", "*", true}, {"\\*", "a", false}, {"a\\", "a\\", true}, {"\\\\", "\\", true}, {"\\a", "a", true},
		{"user:*:name", "user:17:name", true}, {"user:*:name", "user:17:nam", false}, {"*\x00*", "a\x00b", true}, {"[\x00-\xff]", "\x80", true},
	}
	for _, tc := range tests {
		require.Equal(t, tc.want, Match([]byte(tc.pattern), []byte(tc.s)), "%q against %q", tc.pattern, tc.s)
	}
}

func TestStarsAfterTheEndOfAKeyCostWork(t *testing.T) {
	g := Glob{Pattern: []byte("?" + strings.Repeat("*", 1000)), Budget: &Budget{Left: 100}}
	g.Match([]byte("k"))
	require.True(t, g.Budget.Overdrawn())
}

func TestMatchIsBounded(t *testing.T) {
	pattern := []byte(strings.Repeat("a*", 100) + "b")
	s := []byte(strings.Repeat("a", 20_000))
	g := Glob{Pattern: pattern, Budget: &Budget{Left: len(pattern) * len(s)}}
	require.False(t, g.Match(s))
	require.False(t, g.Budget.Overdrawn())
}

// slowMatch is a simple implementation of match, without regard to time.
func slowMatch(pattern, s []byte) bool {
	if len(pattern) == 0 {
		return len(s) == 0
	}
	if pattern[0] == '*' {
		return slowMatch(pattern[1:], s) || len(s) > 0 && slowMatch(pattern, s[1:])
	}
	if len(s) == 0 {
		return false
	}
	ok, next := matchOne(pattern, 0, s[0])
	return ok && slowMatch(pattern[next:], s[1:])
}

func FuzzMatch(f *testing.F) {
	f.Add([]byte("a*[b-d]?\\*"), []byte("axxcy*"))
	f.Add([]byte("*a*a*"), []byte("bab"))
	f.Fuzz(func(t *testing.T, pattern, s []byte) {
		if len(pattern) > 12 || len(s) > 12 {
			return
		}
		require.Equal(t, slowMatch(pattern, s), Match(pattern, s), "%q against %q", pattern, s)
	})
}

func TestPatternWithTooManyStarsMatchesNothing(t *testing.T) {
	s := []byte(strings.Repeat("a", 2*maxStars))
	require.True(t, Match([]byte(strings.Repeat("**?", maxStars)), s))
	require.False(t, Match([]byte(strings.Repeat("*?", maxStars+1)), s))
}

// A match pays in batches. Its work, its pauses and its end must be those of a payment for each step.
func TestAMatchPaysForEachStep(t *testing.T) {
	for _, c := range []struct {
		pattern, s string
		matches    bool
		steps      int
	}{
		{"abc", "abc", true, 6},
		{"abc", "abd", false, 6},
		{"a*", "abc", true, 3},
		{"a**", "a", true, 4},
		{"*b", "aaab", true, 9},
		{"*b", "aaaa", false, 9},
		{`[a-c]\*?`, "b*x", true, 11},
		{`a\`, `a\`, true, 4},
	} {
		match := func(b *Budget) bool { return (&Glob{Pattern: []byte(c.pattern), Budget: b}).Match([]byte(c.s)) }
		exact, short, dear := Of(c.steps), Of(c.steps-1), Of(2*c.steps)
		pauses := 0
		exact.PauseEvery(1, func() bool {
			pauses++
			return true
		})
		dear.RaiseMatchPrice()
		for _, b := range []*Budget{&exact, &dear} {
			require.Equal(t, c.matches, match(b), c.pattern)
			require.Zero(t, b.Left, c.pattern)
		}
		require.Positive(t, pauses, c.pattern)
		match(&short)
		require.True(t, short.Overdrawn(), c.pattern)
	}
}
