package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// section returns the text below a heading of the second level, in a page of the repository.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + page)
	require.NoError(t, err)
	_, below, found := strings.Cut(string(text), "\n## "+heading+"\n")
	require.True(t, found, "%s lacks the heading %q", page, heading)
	below, _, _ = strings.Cut(below, "\n## ")
	return below
}

// commandBlocks returns the indented paragraphs of a text as scripts.
func commandBlocks(text string) (scripts []string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if script, ok := strings.CutPrefix(strings.Trim(paragraph, "\n"), "    "); ok {
			scripts = append(scripts, strings.ReplaceAll(script, "\n    ", "\n")+"\n")
		}
	}
	return scripts
}
