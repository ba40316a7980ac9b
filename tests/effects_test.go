package tests

import (
	"errors"
	"go/ast"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A name does not tell whether a call acts: answerNext does, and postponesEntry does not. So this file finds out
// what each function changes, by following its assignments and its calls. It only needs the sources of this module.
// It therefore misses what happens behind an interface or a function value, and in other modules.

// bookkeeping matches the functions whose changes are no effect, as package.Type.method or package.function.
// Their callers are chains such as "c.Spend(n) && p.take('(')", which are plainest as they are.
var bookkeeping = regexp.MustCompile(`^(` + strings.Join([]string{
	// A command pays for each step, and stops with an error when it cannot.
	`(work\.Budget|index\.Meter|lua\.meter|jsonpath\.(survey|walker))\..*`,
	`command\.Call\.(Alive|Fail|Flush|Present|Room|Uses)`,
	`index\.search\.room|seq\.radixSort\.report|draft\.Batch\.Sort`,
	// A parser or an iterator advances in its input, and keeps what it has found.
	`.*\.([pP]arse|decode)\w*`,
	`\w+\.(\w*[pP]arser|\w*Decoder|lexer|compiler|checker)\..*`,
	`(wire\.Reader|value\.Options|schema\.Words|seq\.Cursor|json\.nodeReader|legacy\.glob)\..*`,
	`rdb\.(decoding|streamInput|\w*[rR]eader)\..*`,
	`index\.(reader|postings|records|uvarints|extract)\..*`,
	// A question uses a cache or a scratch buffer, or restores what it has changed.
	`client\.network\.node|piece\.Mover\.pageOf|index\.idSet\.page|undo\.visit\.eventOf|migrate\.outside\.now`,
	`index\.Writer\.(Accepts|termsFit)|search\.document\.open|search\.Set\.(deletes|AwaitsDeletion)|command\.AsAtFirst`,
	`kv\.Store\.(Digest|mustRemember|reloads)|spill\.Values\.(Suspend|Resume)|archive\.State\.isNamed|session\.Session\.settle`,
	// A question waits for the event loop, or for the messages in a queue.
	`admin\.Service\.(holds|applied)|session\.Session\.revoked`,
}, "|") + `)$`)

// exchanges are the atomic operations that act, and have a result that a condition can test. Only their names tell that.
var exchanges = []string{"CompareAndSwap", "Swap", "TryLock"}

// shortName returns package.Type.method or package.function.
func shortName(f *types.Func) string {
	return path.Base(strings.NewReplacer("(", "", "*", "", ")", "").Replace(f.FullName()))
}

// operands is a set of the things that a function got from its caller: bit 0 is the receiver, and bit i+1 is parameter i.
type operands uint64

// resolver resolves the names in packages from their sources, without a compiler.
type resolver struct {
	sources          map[string][]*ast.File // by import path
	onlyDeclarations bool
	packages         map[string]*types.Package
	info             types.Info
}

func newResolver(sources map[string][]*ast.File) *resolver {
	return &resolver{
		sources:  sources,
		packages: make(map[string]*types.Package),
		info:     types.Info{Defs: make(map[*ast.Ident]types.Object), Uses: make(map[*ast.Ident]types.Object)},
	}
}

// Import resolves the names of a package. Those of other modules stay unknown, so errors are expected.
func (r *resolver) Import(name string) (*types.Package, error) {
	if r.sources[name] == nil {
		return nil, errors.New("not in this module")
	}
	if r.packages[name] == nil {
		config := types.Config{Importer: r, IgnoreFuncBodies: r.onlyDeclarations, Error: func(error) {}}
		r.packages[name], _ = config.Check(name, positions, r.sources[name], &r.info)
	}
	return r.packages[name], nil
}

// effects knows which functions change what their callers gave them.
type effects struct {
	*resolver
	changes map[*types.Func]operands
}

// findEffects analyses packages, which it gets by their import paths.
func findEffects(sources map[string][]*ast.File) *effects {
	e := &effects{newResolver(sources), make(map[*types.Func]operands)}
	var bodies []*body
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		_, _ = e.Import(name) // it is among the sources
		for _, file := range sources[name] {
			for _, decl := range file.Decls {
				if b := e.readBody(decl); b != nil && !bookkeeping.MatchString(shortName(b.function)) {
					bodies = append(bodies, b)
				}
			}
		}
	}
	for grown := true; grown; {
		grown = false
		for _, b := range bodies {
			before := e.changes[b.function]
			e.changes[b.function] |= b.changes()
			grown = grown || e.changes[b.function] != before
		}
	}
	return e
}

// changedBy returns the receiver and the arguments that a call changes.
func (e *effects) changedBy(call *ast.CallExpr) (changed []ast.Expr) {
	var name *ast.Ident
	var receiver ast.Expr
	switch f := call.Fun.(type) {
	case *ast.Ident:
		name = f
	case *ast.SelectorExpr:
		name, receiver = f.Sel, f.X
	}
	if name != nil && slices.Contains(exchanges, name.Name) {
		return append([]ast.Expr{receiver}, call.Args...)
	}
	switch f := e.info.Uses[name].(type) {
	case *types.Builtin:
		if slices.Contains([]string{"clear", "close", "copy", "delete"}, f.Name()) {
			return call.Args[:1]
		}
	case *types.Func:
		for i, operand := range append([]ast.Expr{receiver}, call.Args...) {
			if operand != nil && e.changes[f.Origin()]&(1<<i) != 0 {
				changed = append(changed, operand)
			}
		}
	}
	return changed
}

// body is what matters in the body of a function.
type body struct {
	*effects
	function *types.Func
	reach    map[types.Object]operands // what each variable points into
	assigned operands
	calls    []*ast.CallExpr
}

// readBody returns nil for a declaration that is no function with a body.
func (e *effects) readBody(declaration ast.Decl) *body {
	decl, ok := declaration.(*ast.FuncDecl)
	if !ok || decl.Body == nil {
		return nil
	}
	function, ok := e.info.Defs[decl.Name].(*types.Func)
	if !ok {
		return nil
	}
	b := &body{effects: e, function: function, reach: make(map[types.Object]operands)}
	signature := b.function.Signature()
	if signature.Recv() != nil {
		b.bind(signature.Recv(), 1)
	}
	for i := range signature.Params().Len() {
		b.bind(signature.Params().At(i), 2<<i)
	}
	for node := range ast.Preorder(decl.Body) {
		switch n := node.(type) {
		case *ast.AssignStmt:
			for i, left := range n.Lhs {
				if name, ok := left.(*ast.Ident); ok {
					b.bind(e.info.ObjectOf(name), b.root(n.Rhs[min(i, len(n.Rhs)-1)]))
				} else {
					b.assigned |= b.root(left)
				}
			}
		case *ast.RangeStmt:
			if name, ok := n.Value.(*ast.Ident); ok {
				b.bind(e.info.ObjectOf(name), b.root(n.X))
			}
		case *ast.IncDecStmt:
			if _, local := n.X.(*ast.Ident); !local {
				b.assigned |= b.root(n.X)
			}
		case *ast.CallExpr:
			b.calls = append(b.calls, n)
		}
	}
	return b
}

// bind notes that a variable points into some operands, unless it holds a copy.
func (b *body) bind(variable types.Object, into operands) {
	if variable == nil {
		return
	}
	switch variable.Type().Underlying().(type) {
	case *types.Pointer, *types.Map, *types.Slice:
		b.reach[variable] |= into
	}
}

// root returns the operands of which an expression is a part.
func (b *body) root(expr ast.Expr) operands {
	switch x := ast.Unparen(expr).(type) {
	case *ast.Ident:
		return b.reach[b.info.Uses[x]]
	case *ast.SelectorExpr:
		return b.root(x.X)
	case *ast.IndexExpr:
		return b.root(x.X)
	case *ast.SliceExpr:
		return b.root(x.X)
	case *ast.StarExpr:
		return b.root(x.X)
	case *ast.UnaryExpr:
		return b.root(x.X)
	}
	return 0
}

// changes returns what the body changes, by all that is known so far about the functions that it calls.
func (b *body) changes() operands {
	changed := b.assigned
	for _, call := range b.calls {
		for _, operand := range b.changedBy(call) {
			changed |= b.root(operand)
		}
	}
	return changed
}
