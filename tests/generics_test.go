package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Go compiles all methods of a generic type again in each package that can reach it through fields and the signatures of methods,
// even private ones. One btree.BTreeG in the store thus costs several CPU seconds in each build, as make bench-build shows.
//
//	instead of                                         write
//	methods on a generic type                          generic functions, as for lua.pool
//	a field of type btree.BTreeG                       an ordered.Tree, and ordered.Of(tree).Get(key)
//	a sync.Map in a struct that many packages reach    a map and a mutex
//
// A small function for errors or reports with hundreds of callers also compiles faster with go:noinline. So does a large table,
// if a function returns it and the constructors of its entries have that directive.

// libraryGenerics are the generic types of libraries that have many methods, or many uses.
var libraryGenerics = []string{"btree.BTreeG", "btree.FreeListG"}

// cheapGenerics have few methods, and few packages reach them.
var cheapGenerics = []string{"inspect.List", "json.change", "monitor.cached"}

func TestNoTypeCarriesGenericMethodsToItsImporters(t *testing.T) {
	var files []*ast.File
	for dir, inDir := range goFiles(t) {
		if top, _, _ := strings.Cut(dir, "/"); top == "tests" || path.Dir(dir) == "cmd" {
			continue
		}
		for _, f := range inDir {
			files = append(files, f)
		}
	}
	require.Empty(t, carriedGenerics(files), "give the generic type functions instead of methods, or see internal/ordered")
}

func TestCarriedGenericsAreFound(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "", `package p
		type list[T any] []T
		func (l *list[T]) add(T) {}
		type source[T any] interface{ next() T }
		type plain[T any] []T
		type a struct{ lists map[string]*list[int]; rest plain[int] }
		type b struct{ btree.BTreeG[int] }
		func (b) open() source[int] { return nil }
		func use(list[int]) {}`, 0)
	require.NoError(t, err)
	require.Equal(t, []string{"p.a has p.list", "p.b has btree.BTreeG", "p.open has p.source"}, carriedGenerics([]*ast.File{f}))
}

// carriedGenerics names the types and methods whose declarations mention a generic type with methods.
func carriedGenerics(files []*ast.File) (found []string) {
	costly := slices.DeleteFunc(genericsWithMethods(files), func(name string) bool { return slices.Contains(cheapGenerics, name) })
	for _, f := range files {
		check := func(owner *ast.Ident, declared ast.Node) {
			for n := range ast.Preorder(declared) {
				if name := instantiated(f, n); slices.Contains(costly, name) {
					found = append(found, f.Name.Name+"."+owner.Name+" has "+name)
				}
			}
		}
		for _, spec := range typeSpecs(f) {
			check(spec.Name, spec.Type)
		}
		for _, method := range methods(f) {
			check(method.Name, method.Type)
		}
	}
	return found
}

func genericsWithMethods(files []*ast.File) []string {
	names := slices.Clone(libraryGenerics)
	for _, f := range files {
		for _, spec := range typeSpecs(f) {
			if _, isInterface := spec.Type.(*ast.InterfaceType); isInterface && spec.TypeParams != nil {
				names = append(names, f.Name.Name+"."+spec.Name.Name)
			}
		}
		for _, method := range methods(f) {
			for n := range ast.Preorder(method.Recv) {
				if name := instantiated(f, n); name != "" {
					names = append(names, name)
				}
			}
		}
	}
	return names
}

// instantiated returns "p.T" for a node such as p.T[int], and otherwise "".
func instantiated(f *ast.File, n ast.Node) string {
	var generic ast.Expr
	switch n := n.(type) {
	case *ast.IndexExpr:
		generic = n.X
	case *ast.IndexListExpr:
		generic = n.X
	}
	switch generic := generic.(type) {
	case *ast.Ident:
		return f.Name.Name + "." + generic.Name
	case *ast.SelectorExpr:
		if pkg, ok := generic.X.(*ast.Ident); ok {
			return pkg.Name + "." + generic.Sel.Name
		}
	}
	return ""
}

func typeSpecs(f *ast.File) (specs []*ast.TypeSpec) {
	for _, decl := range f.Decls {
		if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.TYPE {
			for _, spec := range group.Specs {
				specs = append(specs, spec.(*ast.TypeSpec))
			}
		}
	}
	return specs
}

func methods(f *ast.File) (all []*ast.FuncDecl) {
	for _, decl := range f.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil {
			all = append(all, fn)
		}
	}
	return all
}
