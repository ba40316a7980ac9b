package quoted_test

import (
	"fmt"
	"io"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/quoted"
	"diskv/internal/release"
)

func TestQuotingHasNoTables(t *testing.T) {
	for text, want := range map[string]string{
		"größe 中文":                           `"größe 中文"`,
		"\U0001fae8\U0001fae9\U00040000":     "\"\U0001fae8\U0001fae9\U00040000\"", // of Unicode 15, of 16, and of none
		"a\"\\\r\n\x1b\x7f\xff":              `"a\"\\\r\n\x1b\x7f\xff"`,
		"\u009b\u00a0\u202e\ufeff\U000e0041": `"\u009b\u00a0\u202e\ufeff\U000e0041"`,
	} {
		require.Equal(t, want, quoted.Sprintf("%q", text))
		require.Equal(t, want, quoted.Sprintf("%.64q", []byte(text)))
		back, err := strconv.Unquote(want)
		require.NoError(t, err)
		require.Equal(t, text, back)
	}
	require.Equal(t, `"äö" ä  7`, quoted.Sprintf("%.2q %.1s %2d", "äöü", "äöü", 7))
}

func TestAnOldLevelKeepsItsText(t *testing.T) {
	const unassigned = "\U00040000"
	err := quoted.Errorf("%q %s: %v: %w", unassigned, unassigned, quoted.Errorf("%q", unassigned), io.EOF)
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, fmt.Sprintf(`"\U00040000" %s: "\U00040000": EOF`, unassigned), quoted.At(release.Fourth, err))
	require.Equal(t, fmt.Sprintf(`"%[1]s" %[1]s: "%[1]s": EOF`, unassigned), quoted.At(release.FixedQuoting, err))
	require.Equal(t, "EOF", quoted.At(release.Fourth, io.EOF))
}

func TestAnOldLevelKnowsOnlyTheCharactersOfItsTime(t *testing.T) {
	err := quoted.Errorf("%.4q %s", "\U0001fae8\U0001fae9\u2ffc\xff!", "\U0001fae9") // of Unicode 15.0, 16 and 15.1
	require.Equal(t, "\"\U0001fae8"+`\U0001fae9\u2ffc\xff" `+"\U0001fae9", quoted.At(release.Fourth, err))
}
