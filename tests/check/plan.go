package main

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"diskv/tests/change"
)

// always has the packages that check the sources, the manual and the edits of the mutations. Any file can break them.
var always = []string{"tests", "tests/mutations"}

// wide has the packages whose tests put the whole product together.
var wide = []string{"server", "tests/releases", "tests/sim"}

// slow has the packages whose tests take a minute or more. Even if they have changed, only a sample runs.
var slow = []string{"cmd/diskvctl", "server"}

// needTools has the directories whose tests need more than Go, and the command that runs them.
var needTools = map[string]string{
	"tests/compat":     "make compat RUN=",
	"tests/packages":   "make packages-test RUN=",
	"tests/kubernetes": "make test-kubernetes RUN=",
}

// plan says what a change needs. All paths are relative to the root of the checkout.
type plan struct {
	sources   []string            // the changed Go files that still exist
	linted    map[string][]string // the changed packages of each module
	whole     map[string][]string // the packages of each module whose tests all run
	sampled   []string
	repeated  []repetition
	elsewhere []string // commands for the changed tests that make check cannot run
}

// repetition has the new and edited tests of a package in one tier.
type repetition struct {
	module, dir string
	tags        string
	tests       []change.Test
}

// newPlan plans the checks of some changed files. imports has all packages that the tests of a package are built from.
func newPlan(tree fs.FS, files []string, changedTests func(dir string) ([]change.Test, error), imports map[string][]string) (plan, error) {
	p := plan{linted: map[string][]string{}, whole: map[string][]string{".": slices.Clone(always)}}
	edited := map[string]bool{} // whether the change of a package reaches those that import it
	for _, file := range files {
		if strings.HasSuffix(file, ".go") && exists(tree, file) {
			p.sources = append(p.sources, file)
		}
		if dir, ok := packageOf(tree, file); ok {
			edited[dir] = edited[dir] || !strings.HasSuffix(file, "_test.go") && !strings.Contains(file, "/testdata/")
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(edited)) {
		tests, err := changedTests(dir)
		if err != nil {
			return plan{}, err
		}
		p.add(moduleOf(tree, dir), dir, tests, imports[dir])
	}
	dependencies := slices.Contains(files, "go.mod")
	for _, dir := range wide {
		reached := dependencies || slices.ContainsFunc(imports[dir], func(imported string) bool { return edited[imported] })
		if reached && !slices.Contains(p.whole["."], dir) && !slices.Contains(p.sampled, dir) {
			p.sampled = append(p.sampled, dir)
		}
	}
	return p, nil
}

// add plans the checks of a changed package.
func (p *plan) add(module, dir string, tests []change.Test, imports []string) {
	p.linted[module] = append(p.linted[module], dir)
	if command, ok := needTools[dir]; ok {
		if len(tests) > 0 {
			names := strings.Trim(change.Pattern(tests), "^()$")
			p.elsewhere = append(p.elsewhere, fmt.Sprintf("%s'%s'", command, names))
		}
		return
	}
	switch {
	case slices.Contains(slow, dir):
		p.sampled = append(p.sampled, dir)
	case !slices.Contains(p.whole[module], dir):
		p.whole[module] = append(p.whole[module], dir)
	}

	var plain, e2e []change.Test
	for _, t := range tests {
		if t.Exists() {
			plain = append(plain, t)
		}
		sameInBothTiers := t.Exists() && !slices.Contains(imports, "tests/bubble")
		if t.Exists("e2e") && !sameInBothTiers {
			e2e = append(e2e, t)
		}
	}
	if len(plain) > 0 {
		p.repeated = append(p.repeated, repetition{module, dir, "", plain})
	}
	if len(e2e) > 0 {
		p.repeated = append(p.repeated, repetition{module, dir, "e2e", e2e})
	}
}

// packageOf returns the directory of the package that a file belongs to, also as its data.
func packageOf(tree fs.FS, file string) (string, bool) {
	owner, _, isData := strings.Cut(file, "/testdata/")
	if !isData {
		owner = path.Dir(file)
	}
	for dir := owner; dir != "."; dir = path.Dir(dir) {
		if sources, _ := fs.Glob(tree, dir+"/*.go"); len(sources) > 0 {
			return dir, true
		}
	}
	return "", false
}

// moduleOf returns the directory of the module that has a package.
func moduleOf(tree fs.FS, dir string) string {
	for dir != "." && !exists(tree, dir+"/go.mod") {
		dir = path.Dir(dir)
	}
	return dir
}

func exists(tree fs.FS, file string) bool {
	_, err := fs.Stat(tree, file)
	return err == nil
}
