package tests

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDocumentedTestsExist(t *testing.T) {
	name := regexp.MustCompile(`\b(Test|Fuzz|Benchmark)[A-Z]\w*`)
	declared := make(map[string]bool)
	pages := make(map[string]string) // by the names of tests in them
	err := filepath.WalkDir("..", func(path string, e fs.DirEntry, err error) error {
		isPage := strings.HasSuffix(path, ".md")
		switch {
		case err == nil && e.IsDir() && (e.Name() == ".git" || e.Name() == "dist" || e.Name() == "node_modules"):
			return filepath.SkipDir
		case !isPage && !strings.HasSuffix(path, "_test.go"):
			return err
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			if isPage {
				for _, test := range name.FindAllString(line, -1) {
					pages[test] = path
				}
			} else if strings.HasPrefix(line, "func ") {
				declared[name.FindString(line)] = true
			}
		}
		return err
	})
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	for test, page := range pages {
		assert.True(t, declared[test], "%s names %s, which does not exist", page, test)
	}
}
