package tests

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// projectTexts returns the text files of the project by their paths, without built and downloaded ones.
func projectTexts(t *testing.T) map[string]string {
	t.Helper()
	texts := make(map[string]string)
	err := filepath.WalkDir("..", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err == nil && e.IsDir() && (path == "../bin" || slices.Contains([]string{".git", "dist", "node_modules"}, e.Name())):
			return filepath.SkipDir
		case err != nil || !e.Type().IsRegular():
			return err
		}
		if info, err := e.Info(); err != nil || info.Size() > 1<<20 { // no person has written it
			return err
		}
		content, err := os.ReadFile(path)
		if utf8.Valid(content) {
			texts[path] = string(content)
		}
		return err
	})
	require.NoError(t, err)
	return texts
}

func TestDocumentedTestsExist(t *testing.T) {
	name := regexp.MustCompile(`\b(Test|Fuzz|Benchmark)[A-Z]\w*`)
	declared := make(map[string]bool)
	pages := make(map[string]string) // by the names of tests in them
	for path, text := range projectTexts(t) {
		isPage := strings.HasSuffix(path, ".md")
		if !isPage && !strings.HasSuffix(path, "_test.go") {
			continue
		}
		for line := range strings.Lines(text) {
			if isPage {
				for _, test := range name.FindAllString(line, -1) {
					pages[test] = path
				}
			} else if strings.HasPrefix(line, "func ") {
				declared[name.FindString(line)] = true
			}
		}
	}
	require.NotEmpty(t, pages)
	for test, page := range pages {
		assert.True(t, declared[test], "%s names %s, which does not exist", page, test)
	}
}

// anchorsOf returns the anchors that GitHub gives to the headings of a page.
func anchorsOf(text string) (anchors []string) {
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		anchors = append(anchors, strings.ReplaceAll(regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return anchors
}

func TestLinksOfTheManualLeadSomewhere(t *testing.T) {
	top, _ := filepath.Glob("../*.md")
	pages, _ := filepath.Glob("../docs/*.md")
	forDevelopers, _ := filepath.Glob("../docs/dev/*.md")
	require.NotEmpty(t, pages)
	link := regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	for _, page := range slices.Concat(top, pages, forDevelopers) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			target := filepath.Join(filepath.Dir(page), cmp.Or(m[1], filepath.Base(page)))
			_, err := os.Stat(target)
			if assert.NoError(t, err, page) && m[2] != "" {
				content, _ := os.ReadFile(target)
				assert.Contains(t, anchorsOf(string(content)), m[2], "%s links to %s", page, target)
			}
		}
	}
}

// Error messages, alerts, help texts, packages and comments name pages by their paths from the root.
func TestReferencesToPagesLeadSomewhere(t *testing.T) {
	reference := regexp.MustCompile(`(docs/[\w/-]+\.md|CHANGELOG\.md)(?:#([\w-]+))?`)
	texts, anchors := projectTexts(t), 0
	for path, text := range texts {
		var naming strings.Builder // the pattern is too slow for all lines
		for line := range strings.Lines(text) {
			if strings.Contains(line, ".md") {
				naming.WriteString(line)
			}
		}
		for _, m := range reference.FindAllStringSubmatch(naming.String(), -1) {
			page, exists := texts["../"+m[1]]
			if assert.True(t, exists, "%s names %s, which does not exist", path, m[1]) && m[2] != "" {
				assert.Contains(t, anchorsOf(page), m[2], "%s names %s", path, m[0])
				anchors++
			}
		}
	}
	require.NotZero(t, anchors)
}

func TestTheMapOfTestsHasEachFolder(t *testing.T) {
	page, err := os.ReadFile("../docs/dev/testing.md")
	require.NoError(t, err)
	for _, dir := range []string{".", "support", "cmd"} {
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, e := range entries {
			if e.IsDir() && e.Name() != "support" && e.Name() != "cmd" {
				assert.Contains(t, string(page), "\n| `"+e.Name()+"` | ", "docs/dev/testing.md needs a line for %s in tests/%s", e.Name(), dir)
			}
		}
	}
}

func TestTheChangelogNamesTheCommitOfEachRelease(t *testing.T) {
	makefile, err := os.ReadFile("../Makefile")
	require.NoError(t, err)
	changelog, err := os.ReadFile("../CHANGELOG.md")
	require.NoError(t, err)
	releases := regexp.MustCompile(`(?m)^RELEASES := (.+)`).FindSubmatch(makefile)
	require.NotNil(t, releases)
	for commit := range strings.FieldsSeq(string(releases[1])) {
		assert.Contains(t, string(changelog), "`"+commit+"`", "CHANGELOG.md lacks the commit %s", commit)
	}
}
