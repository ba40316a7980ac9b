package tests

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// hiddenEffect is a place that seems to test something, but also acts.
type hiddenEffect struct {
	at   token.Position
	what string
}

// hiddenEffects returns each head of an if or a switch that does more than declare what it tests,
// and each call that acts within a case, an && or an ||. A call may act if it is the whole condition of an if.
func (e *effects) hiddenEffects(file *ast.File) (found []hiddenEffect) {
	checkHead := func(head ast.Stmt) {
		assignment, assigns := head.(*ast.AssignStmt)
		if head != nil && (!assigns || assignment.Tok != token.DEFINE) {
			found = append(found, hiddenEffect{positions.Position(head.Pos()), "the head"})
		}
	}
	checkCall := func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok && len(e.changedBy(call)) > 0 {
			found = append(found, hiddenEffect{positions.Position(call.Lparen), "the call of " + types.ExprString(call.Fun)})
		}
		_, isFunction := node.(*ast.FuncLit) // it has statements of its own
		return !isFunction
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.IfStmt:
			checkHead(n.Init)
		case *ast.SwitchStmt:
			checkHead(n.Init)
		case *ast.TypeSwitchStmt:
			checkHead(n.Init)
		case *ast.CaseClause:
			for _, condition := range n.List {
				ast.Inspect(condition, checkCall)
			}
		case *ast.BinaryExpr:
			if n.Op == token.LAND || n.Op == token.LOR {
				ast.Inspect(n, checkCall)
			}
		}
	}
	slices.SortFunc(found, func(a, b hiddenEffect) int { return a.at.Offset - b.at.Offset })
	return slices.Compact(found)
}

// productSources returns the files of all packages outside this folder, by import path.
func productSources(t *testing.T) map[string][]*ast.File {
	t.Helper()
	sources := make(map[string][]*ast.File)
	for dir, files := range goFiles(t) {
		if top, _, _ := strings.Cut(dir, "/"); top == "tests" {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			sources[path.Join(module, dir)] = append(sources[path.Join(module, dir)], files[name])
		}
	}
	return sources
}

// make lint runs this test too, because golangci-lint has no such rule.
func TestOneEffectToAStatement(t *testing.T) {
	sources := productSources(t)
	e := findEffects(sources)
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		for _, file := range sources[name] {
			for _, h := range e.hiddenEffects(file) {
				t.Errorf("%s:%d: %s hides an effect: give it a statement of its own", h.at.Filename, h.at.Line, h.what)
			}
		}
	}
}

func TestHiddenEffectsAreSeen(t *testing.T) {
	const queue = `package queue
		type Queue struct { items []int; seen map[int]bool; next *Queue; n int }
		func (q *Queue) Empty() bool     { return len(q.items) == 0 }
		func (q *Queue) Pop() bool       { q.items = q.items[1:]; return true }
		func (q *Queue) Count() bool     { q.n++; return true }
		func (q *Queue) Forget() bool    { delete(q.seen, 1); return true }
		func (q *Queue) Early() bool     { return q.late() }
		func (q *Queue) late() bool      { return q.next.Pop() }
		func (q *Queue) Alias() bool     { next := q.next; next.n = 0; return true }
		func (q *Queue) OnCopy() bool    { c := *q; c.n = 0; return c.Count() }
		func (q Queue) ByValue() bool    { q.n = 0; return true }
		func (q *Queue) Recurs() bool    { return q.next.Recurs() }
		func (q *Queue) ParseItem() bool { q.n++; return true }
		func Move(from, to *Queue) bool  { to.n = from.n; return true }
		func Peek(q *Queue) bool         { var c Queue; return Move(q, &c) }
		func Reset(all []*Queue) bool    { for _, q := range all { q.n = 0 }; return true }`
	for statement, want := range map[string]int{
		`if err := g(); err != nil {}`:                  0,
		`if ok {} else if err = g(); err != nil {}`:     1,
		`switch n++; {}`:                                1,
		`if g(); ok {}`:                                 1,
		`if !q.Pop() { return }`:                        0,
		`if popped := q.Pop(); popped && ok {}`:         0,
		`switch { case q.Empty(): q.Pop() }`:            0,
		`switch { case q.Pop(): }`:                      1,
		`switch { case ok, !q.Count(): }`:               1,
		`switch { case ok && q.Pop(): }`:                1,
		`if ok && q.Pop() {}`:                           1,
		`if q.Pop() || ok {}`:                           1,
		`for ok && (ok || q.Forget()) {}`:               1,
		`ok = q.Pop() && ok && g(q.Count())`:            2,
		`ok = ok || flag.CompareAndSwap(false, true)`:   1,
		`ok = ok && q.Early()`:                          1,
		`ok = ok && q.Alias()`:                          1,
		`ok = ok && queue.Move(nil, q)`:                 1,
		`ok = ok && queue.Reset(nil)`:                   1,
		`ok = q.Empty() && q.OnCopy() && q.ByValue()`:   0,
		`ok = q.Recurs() || queue.Peek(q)`:              0,
		`ok = ok && q.ParseItem()`:                      0,
		`ok = ok && g(func() { q.Pop() })`:              0,
		`ok = ok && g(func() { ok = ok && q.Count() })`: 1,
	} {
		sources := make(map[string][]*ast.File)
		user := fmt.Sprintf(`package user; import "queue"; func g(...any) bool; func f(q *queue.Queue, ok bool) { %s }`, statement)
		for name, source := range map[string]string{"queue": queue, "user": user} {
			file, err := parser.ParseFile(positions, name+".go", source, parser.SkipObjectResolution)
			require.NoError(t, err, statement)
			sources[name] = []*ast.File{file}
		}
		require.Len(t, findEffects(sources).hiddenEffects(sources["user"][0]), want, statement)
	}
}
