package tests

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the list of exports instead of comparing")

const exportsFile = "testdata/exports.txt"

// isPublic reports whether docs/go.md offers a package.
func isPublic(p *types.Package) bool {
	return slices.Contains(strings.Fields("client server server/config wal snapshot paxos"), strings.TrimPrefix(p.Path(), module+"/"))
}

// exports returns the names that later releases must keep, sorted.
func exports(sources map[string][]*ast.File) (names []string) {
	r := newResolver(sources)
	r.onlyDeclarations = true
	for path := range sources {
		p, _ := r.Import(path) // it is among the sources
		for _, name := range p.Scope().Names() {
			if !isPublic(p) || !ast.IsExported(name) {
				continue
			}
			full := strings.TrimPrefix(path, module+"/") + "." + name
			names = append(names, full)
			for _, member := range exportedMembers(p.Scope().Lookup(name)) {
				names = append(names, full+"."+member)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// exportedMembers returns the fields and methods of a type. An alias of another type makes them public too.
func exportedMembers(object types.Object) (names []string) {
	name, isType := object.(*types.TypeName)
	if !isType {
		return nil
	}
	t := types.Unalias(name.Type())
	if named, ok := t.(*types.Named); ok && name.IsAlias() {
		if target := named.Obj(); target.Pkg() == nil || isPublic(target.Pkg()) && target.Exported() {
			return nil // they are listed there
		}
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			names = append(names, field.Name())
		}
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			names = append(names, method.Obj().Name())
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !ast.IsExported(name) })
}

func TestExportsAreListed(t *testing.T) {
	const update = "run go test ./tests -run Exports -rewrite"
	present := exports(productSources(t))
	if *rewrite {
		require.NoError(t, os.WriteFile(exportsFile, []byte(strings.Join(present, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(exportsFile)
	require.NoError(t, err)
	listed := strings.Fields(string(text))
	for _, name := range present {
		if _, found := slices.BinarySearch(listed, name); !found {
			t.Errorf("%s is a new export, which every later release must keep: make it private or internal, or, if users need it, %s", name, update)
		}
	}
	for _, name := range listed {
		if _, found := slices.BinarySearch(present, name); !found {
			t.Errorf("%s is gone, which breaks the programs that use it: bring it back, or, if no release had it, %s", name, update)
		}
	}
}

func TestExportsAreSeen(t *testing.T) {
	sources := make(map[string][]*ast.File)
	for path, source := range map[string]string{
		"diskv/cmd/tool": `package main; func Run() {}`,
		"diskv/low":      `package low; type T struct{ F int }; func (*T) M() {}; func Hidden() {}`,
		"diskv/wal": `package wal; import "diskv/low"
			const C, c = 1, 2
			var V S
			func F() {}
			type I interface{ M(); m() }
			type S struct{ X, y int; inner }
			func (S) Value() {}
			func (*S) private() {}
			type inner struct{}
			func (*inner) Promoted() {}
			type Low = low.T
			type Same = S`,
	} {
		file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
		require.NoError(t, err)
		sources[path] = []*ast.File{file}
	}
	require.Equal(t, strings.Fields("wal.C wal.F wal.I wal.I.M wal.Low wal.Low.F wal.Low.M wal.S wal.S.Promoted wal.S.Value wal.S.X wal.Same wal.V"), exports(sources))
}
