package text

import (
	"math/rand/v2"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func words(s string) (all []string) {
	for word, rest := Next(nil, []byte(s)); len(word) > 0; word, rest = Next(nil, rest) {
		all = append(all, string(word))
	}
	return all
}

func TestWords(t *testing.T) {
	for s, want := range map[string][]string{
		" Hello,World_2 -- ":    {"hello", "world_2"},
		`deal\-coupon a\ b c\d`: {"deal-coupon", "a b", "c", "d"},
		"ÉCOLE/Σ\n\xff\x00x\\":  {"école", "σ", "\xff", "x"},
		"...":                   nil,
	} {
		require.Equal(t, want, words(s), s)
	}
	require.True(t, DefaultStopWords.Has([]byte("the")))
	require.False(t, DefaultStopWords.Has([]byte("tie")))
	require.True(t, NewStopWords([]string{"", "Tie"}).Has([]byte("tie")))
}

// Unicode never takes a pair of cases back, so this holds for later releases of Go too.
func TestCasesAreThoseOfUnicode(t *testing.T) {
	changed := 0
	for r := range rune(0x20000) {
		if lower := Lower(string(r)); lower != string(r) {
			changed++
			require.Equal(t, string(unicode.ToLower(r)), lower)
		}
	}
	require.Equal(t, 1433, changed)
}

func TestStems(t *testing.T) {
	require.Equal(t, "run", English.Stem("running"))
	require.Equal(t, "poni", English.Stem("ponies"))
	require.Equal(t, "kind", Language("german").Stem("kindern"))
	require.Equal(t, "\xffings", English.Stem("\xffings"))
	require.False(t, Language("chinese").Known())
}

func TestStemmersTakeAnyWord(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	letters := []rune("aeiouysngtlr'-äçıñßéőаеиостьالنويةـ中")
	for language := range stemmers {
		for range 500 {
			word := make([]rune, 1+r.IntN(9))
			for i := range word {
				word[i] = letters[r.IntN(len(letters))]
			}
			require.NotContains(t, language.Stem(string(word)), "\x00")
		}
	}
}

func TestPatterns(t *testing.T) {
	for word, distance := range map[string]int{"héllo": 0, "hello": 1, "héll": 1, "xhéllo": 1, "hlélo": 2, "lo": 3, "world": 4} {
		for allowed := range 4 {
			require.Equal(t, distance <= allowed, NewFuzzy("héllo", allowed).Match([]byte(word)), "%s within %d", word, allowed)
		}
	}
	for pattern, want := range map[string]bool{"*": true, "h?l*": true, "*l?": true, `h*\*`: false, "h?llo?": false, "*é*o**": true, "": false, `\héllo`: true} {
		require.Equal(t, want, Wildcard(pattern, []byte("héllo")), pattern)
	}
}

func FuzzWords(f *testing.F) {
	f.Add(`Some\-Words, ÉT \`)
	f.Fuzz(func(t *testing.T, s string) {
		for _, w := range words(s) {
			require.Equal(t, Lower(w), w)
			require.NotContains(t, English.Stem(w), "\x00")
			require.True(t, NewFuzzy(w, 0).Match([]byte(w)))
		}
	})
}
