package change

import (
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Test is a function that go test runs: a test, an example, or a fuzz target with its corpus.
type Test struct {
	Name string

	source string
	builds constraint.Expr // of its file, or nil
}

// Exists reports whether a build for Linux with these tags has the test.
func (t Test) Exists(tags ...string) bool {
	return t.builds == nil || t.builds.Eval(func(tag string) bool { return tag == "linux" || tag == "unix" || slices.Contains(tags, tag) })
}

// Pattern returns the argument of -run or -skip that matches exactly these tests. There must be at least one.
func Pattern(tests []Test) string {
	var names []string
	for _, t := range tests {
		names = append(names, t.Name)
	}
	return "^(" + strings.Join(names, "|") + ")$"
}

// TestsIn returns all tests of a directory, whatever their build tags.
func TestsIn(dir string) ([]Test, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []Test
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		tests, err := ReadTests(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

// ReadTests returns the tests of one file.
func ReadTests(path string) ([]Test, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseTests(path, text)
}

var (
	testName  = regexp.MustCompile(`^(Test|Fuzz|Example)(\P{Ll}|$)`)
	buildLine = regexp.MustCompile(`(?m)^//go:build .*`)
)

func parseTests(path string, text []byte) ([]Test, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	offset := positions.File(file.Package).Offset
	var builds constraint.Expr
	if line := buildLine.Find(text[:offset(file.Package)]); line != nil {
		builds, err = constraint.Parse(string(line))
		if err != nil {
			return nil, err
		}
	}
	var tests []Test
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			tests = append(tests, Test{Name: f.Name.Name, source: string(text[offset(f.Pos()):offset(f.End())]), builds: builds})
		}
	}
	return tests, nil
}
