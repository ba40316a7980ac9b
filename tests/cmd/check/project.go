package main

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"diskv/tests/support/change"
)

// project answers the questions of a plan. All paths are relative to its root.
type project struct {
	root         string
	imports      map[string][]string // for each package, those that its tests are built from
	changedTests func(dir string) ([]change.Test, error)
}

func (p project) has(file string) bool {
	_, err := os.Stat(filepath.Join(p.root, file))
	return err == nil
}

// packageOf returns the directory of the package that a file belongs to, also as its data.
func (p project) packageOf(file string) (string, bool) {
	owner, _, isData := strings.Cut(file, "/testdata/")
	if !isData {
		owner = path.Dir(file)
	}
	for dir := owner; dir != "."; dir = path.Dir(dir) {
		if sources, _ := fs.Glob(os.DirFS(p.root), dir+"/*.go"); len(sources) > 0 {
			return dir, true
		}
	}
	return "", false
}

// moduleOf returns the directory of the module that has a package.
func (p project) moduleOf(dir string) string {
	for dir != "." && !p.has(dir+"/go.mod") {
		dir = path.Dir(dir)
	}
	return dir
}

// modules returns the directories of all modules.
func (p project) modules() []string {
	all := []string{"."}
	for _, pattern := range []string{"tests/*/go.mod", "tests/*/*/go.mod"} {
		files, _ := fs.Glob(os.DirFS(p.root), pattern)
		for _, file := range files {
			all = append(all, path.Dir(file))
		}
	}
	return all
}

// reads reports whether a test of a package names one of some files outside all packages.
func (p project) reads(dir string, files []string) bool {
	tree := os.DirFS(p.root)
	tests, _ := fs.Glob(tree, dir+"/*_test.go")
	return slices.ContainsFunc(tests, func(test string) bool {
		text, _ := fs.ReadFile(tree, test)
		return slices.ContainsFunc(files, func(file string) bool { return names(string(text), file) })
	})
}

// names reports whether a source has a file's path as a string: "../../docs/undo.md", "docs/undo.md" or "undo.md".
// A message that ends with the path is no such string.
func names(source, file string) bool {
	forms := []string{"../" + file + `"`, `"` + file + `"`}
	if path.Ext(file) != "" { // a name such as "run" is also a plain word
		forms = append(forms, `"`+path.Base(file)+`"`)
	}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(source, form) })
}

// onlyInRealTime reports whether a package has tests, all of which need the tag e2e.
func (p project) onlyInRealTime(dir string) bool {
	tests, _ := change.TestsIn(filepath.Join(p.root, dir)) // the step types reports a broken file
	return len(tests) > 0 && !slices.ContainsFunc(tests, func(t change.Test) bool { return t.Exists() })
}
