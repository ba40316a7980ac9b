package clienttag_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/clienttag"
)

var goldenTag = golden.Hex(`
	05 07 02       // mark, lengths
	5b3a3a315d3a39 // [::1]:9
	6d65           // me`)

func TestTagHasGoldenBytes(t *testing.T) {
	require.EqualValues(t, goldenTag, clienttag.New("[::1]:9", "me"))
	tag, rest := clienttag.Cut(slices.Concat(goldenTag, []byte("rest")))
	require.Equal(t, "rest", string(rest))
	require.Equal(t, "[::1]:9", tag.Addr())
	require.Equal(t, "me", tag.Name())
	require.Equal(t, "[::1]:9 (me)", tag.String())
	require.Equal(t, "[::1]:me", string(tag.AppendProgram(nil)))
	for n := range goldenTag {
		tag, rest := clienttag.Cut(goldenTag[:n])
		require.Empty(t, tag.String(), "cut at %d", n)
		require.Len(t, rest, n)
	}
}

func TestTagIsShortAndPrintable(t *testing.T) {
	require.Equal(t, "/run/a?b?[2J:0", clienttag.New("/run/a b\x1b[2J:0", "").String())
	require.Equal(t, strings.Repeat("n", clienttag.MaxField), clienttag.New("a:1", strings.Repeat("n", 1000)).Name())
}

func FuzzCut(f *testing.F) {
	f.Add(goldenTag)
	f.Add([]byte{5, 0, 1, 0xff, 1})
	f.Fuzz(func(t *testing.T, command []byte) {
		tag, rest := clienttag.Cut(command)
		require.Equal(t, string(command), string(tag)+string(rest))
		require.Regexp(t, `^[ -~]*$`, tag.String())
		require.LessOrEqual(t, len(tag.AppendProgram(nil)), len(tag))
	})
}

func TestADeleterKeepsItsAddressAndName(t *testing.T) {
	plain := clienttag.New("h:1", "n")
	deleter := plain.AsDeleter()
	require.Equal(t, clienttag.Tag("\x05\x04\x01h:1\x00n"), deleter)
	require.True(t, deleter.IsDeleter())
	require.False(t, plain.IsDeleter())
	require.Equal(t, "h:1 (n)", deleter.String())
	require.True(t, deleter.SameConnection(plain))
	require.True(t, clienttag.New(strings.Repeat("a", 300), "").AsDeleter().IsDeleter())
}
