package text

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func isFox(word []byte) bool { return string(word) == "fox" || string(word) == "ä-b" }

func TestStyles(t *testing.T) {
	marks := Style{Open: "<", Close: ">"}
	summary := func(fragments, length int) Style { return Style{"<", ">", fragments, length, "|"} }
	for _, e := range []struct {
		style      Style
		text, want string
	}{
		{Style{}, " a fox ", " a fox "},
		{marks, `Fox, foxes (FOX) Ä\-b\`, `<Fox>, foxes (<FOX>) <Ä\-b>\`},
		{marks, "fox", "<fox>"},
		{summary(3, 5), "a b c fox d e f", "b c <fox> d e|"},
		{summary(3, 5), "fox a", "<fox> |"},
		{summary(3, 5), "fox a.", "<fox> a|"},
		{summary(3, 3), "fox a b fox c d", "<fox> a|b <fox> c|"},
		{summary(2, 3), "fox a b c fox d e fox f fox", "<fox> a|<fox> f <fox>|"},
		{summary(2, 2), "a, b c d e", "a, b c d"},
		{summary(2, 2), " . ", " . "},
	} {
		require.Equal(t, e.want, string(e.style.Append(nil, []byte(e.text), Places([]byte(e.text), isFox))), e.text)
	}
}

func FuzzStyle(f *testing.F) {
	f.Add([]byte(`a fox\ fox, b c fox fox d`), uint8(2), uint8(3))
	f.Fuzz(func(t *testing.T, s []byte, fragments, length uint8) {
		words, st := Places(s, isFox), Style{"<", ">", int(fragments), 1 + int(length), "|"}
		require.LessOrEqual(t, len(st.Append(nil, s, words)), len(s)+st.Growth(words))
		require.Equal(t, string(s), string(new(Style).Append(nil, s, words)))
	})
}
