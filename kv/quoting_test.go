package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

// No version of Unicode has the character, so only the tables of Go would escape it.
func TestErrorsQuoteWithoutTablesFromTheirLevel(t *testing.T) {
	const literal, escaped = "\U00040000", `\U00040000`
	for level, want := range map[release.Level][2]string{release.Fourth: {escaped, literal}, release.FixedQuoting: {literal, escaped}} {
		m := kvtest.New(t)
		m.Store.RaiseLevel(level)
		m.Expect("FT.CREATE i SCHEMA t TEXT n NUMERIC", "OK")
		for _, line := range []string{
			"FT.CREATE j SCHEMA ?", "FT.CREATE j ? SCHEMA t TEXT", "FT.ALTER i SCHEMA ADD ?", "FT.SEARCH i )?", "FT.SEARCH i '@n:[? 1]'", "FT.SEARCH i * SORTBY ?",
			"FT.SEARCH i * LIMIT ? 1", "FT.SEARCH i 'a=>{$weight:?}'", "FT.AGGREGATE i * APPLY '1 + )?' AS x", "FT.AGGREGATE i * SORTBY 1 @?",
		} {
			reply := m.Do(strings.ReplaceAll(line, "?", literal))
			require.Contains(t, reply, want[0], line)
			require.NotContains(t, reply, want[1], line)
		}
	}
}
