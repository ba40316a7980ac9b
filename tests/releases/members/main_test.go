package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	declarations = `
type Flags uint64
const Write Flags = 1
func (f Flags) Words(n int) []string { return nil }
type Spec struct { Flags Flags; hidden int }
func (s *Spec) Parts() []*Spec { return nil }`

	aliases = `import "kv/internal/command"
type Flags = command.Flags
type Spec = command.Spec
const Write = command.Write`
)

type onePackage struct{ *types.Package }

func (p onePackage) Import(string) (*types.Package, error) { return p.Package, nil }

func compile(t *testing.T, path, source string, imported *types.Package) *types.Package {
	t.Helper()
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "x.go", source, 0)
	require.NoError(t, err)
	pkg, err := (&types.Config{Importer: onePackage{imported}}).Check(path, files, []*ast.File{f}, nil)
	require.NoError(t, err)
	return pkg
}

func TestOnlyABreakLosesALine(t *testing.T) {
	describe := func(pkg *types.Package) []string { return append(members(pkg, "Flags"), members(pkg, "Spec")...) }
	released := describe(compile(t, "kv", "package kv"+declarations, nil))
	for _, tt := range []struct{ from, to, lost string }{
		{"", "", ""},
		{"hidden int", "More string", ""},
		{"n int", "count int", ""},
		{"(s *Spec)", "(s Spec)", ""},
		{"uint64", "uint32", "Flags: uint64"},
		{"= 1", "= 2", "Flags: const Write = 1"},
		{"Write Flags", "Write", "Flags: const Write = 1"},
		{"(f Flags)", "(f *Flags)", "Flags: method (Flags) Words func(int) []string"},
		{"[]*Spec", "[]Spec", "Spec: method (*Spec) Parts func() []*Spec"},
		{"Flags Flags", "Flags uint64", "Spec: field Flags Flags"},
		{"hidden int", "hidden []int", "Spec: comparable"},
	} {
		moved := compile(t, "kv/internal/command", "package command"+strings.Replace(declarations, tt.from, tt.to, 1), nil)
		present := describe(compile(t, "kv", "package kv;"+aliases, moved))
		lost := slices.DeleteFunc(slices.Clone(released), func(line string) bool { return slices.Contains(present, line) })
		require.Equal(t, tt.lost, strings.Join(lost, "\n"), "%s becomes %s", tt.from, tt.to)
	}
}
