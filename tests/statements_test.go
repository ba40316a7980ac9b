package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// hiddenEffects returns each head of an if or a switch that does more than declare what it tests. A nil source means the file.
func hiddenEffects(t *testing.T, path string, source any) (lines []int) {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		var head ast.Stmt
		switch s := node.(type) {
		case *ast.IfStmt:
			head = s.Init
		case *ast.SwitchStmt:
			head = s.Init
		case *ast.TypeSwitchStmt:
			head = s.Init
		}
		assignment, assigns := head.(*ast.AssignStmt)
		if head != nil && (!assigns || assignment.Tok != token.DEFINE) {
			lines = append(lines, positions.Position(head.Pos()).Line)
		}
	}
	return lines
}

// make lint runs this test too, because golangci-lint has no such rule.
func TestOneEffectToAStatement(t *testing.T) {
	require.Equal(t, []int{3, 4, 5}, hiddenEffects(t, "example.go", `package p; func f() {
		if err := g(); err != nil {
		} else if err = g(); err != nil {}
		switch n++; {}
		if g(); ok {}
	}`))

	require.NoError(t, filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "../tests" || path == "../bin" || strings.HasPrefix(path, "../.")):
			return fs.SkipDir
		case filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		for _, line := range hiddenEffects(t, path, nil) {
			t.Errorf("%s:%d: the head hides an effect: give it a line of its own", path, line)
		}
		return nil
	}))
}
