package main

import (
	"maps"
	"path"
	"slices"
	"strings"

	"diskv/tests/support/change"
)

// always has the packages that check the sources, the manual and the edits of the mutations. Any file can break them.
var always = []string{"tests", "tests/mutations"}

// wide has the packages whose tests put the whole product together.
var wide = []string{"server", "tests/releases", "tests/sim"}

// slow has the packages whose tests take a minute or more. Even if they have changed, only a sample runs.
var slow = []string{"cmd/diskvctl", "server"}

// needTools has the directories whose tests need more than Go, and the command that runs them.
var needTools = map[string]string{
	"tests/compat":     "make compat",
	"tests/packages":   "make packages-test",
	"tests/kubernetes": "make test-kubernetes",
}

// plan says what a change needs. All paths are relative to the root of the checkout.
type plan struct {
	sources   []string            // the changed Go files that still exist
	compiled  []string            // modules
	linted    map[string][]string // the changed packages of each module
	whole     map[string][]string // the packages of each module whose tests all run
	sampled   []string
	repeated  []repetition
	elsewhere []string // commands for the tests that make check cannot run
}

// repetition has the new and edited tests of a package in one tier.
type repetition struct {
	module, dir string
	tags        string
	tests       []change.Test
}

// newPlan plans the checks of some changed files.
func newPlan(in project, files []string) (plan, error) {
	p := plan{linted: map[string][]string{}, whole: map[string][]string{".": slices.Clone(always)}}
	edited := map[string]bool{} // whether the change of a package reaches those that import it
	var outside []string
	for _, file := range files {
		isSource := strings.HasSuffix(file, ".go")
		if isSource && in.has(file) {
			p.sources = append(p.sources, file)
		}
		if isSource || path.Base(file) == "go.mod" {
			p.compiled = in.modules()
		}
		dir, ok := in.packageOf(file)
		if !ok {
			outside = append(outside, file)
			continue
		}
		edited[dir] = edited[dir] || !strings.HasSuffix(file, "_test.go") && !strings.Contains(file, "/testdata/")
	}
	for _, dir := range slices.Sorted(maps.Keys(edited)) {
		if err := p.addChanged(in, dir); err != nil {
			return plan{}, err
		}
	}
	withTests := slices.AppendSeq(slices.Collect(maps.Keys(in.imports)), maps.Keys(needTools))
	slices.Sort(withTests)
	for _, dir := range withTests {
		if in.reads(dir, outside) {
			p.addTests(in, dir)
		}
	}
	dependencies := slices.Contains(files, "go.mod")
	for _, dir := range wide {
		reached := dependencies || slices.ContainsFunc(in.imports[dir], func(imported string) bool { return edited[imported] })
		if reached && !slices.Contains(p.whole["."], dir) {
			p.sampled = with(p.sampled, dir)
		}
	}
	return p, nil
}

// addChanged plans the checks of a changed package.
func (p *plan) addChanged(in project, dir string) error {
	module := in.moduleOf(dir)
	p.linted[module] = append(p.linted[module], dir)
	tests, err := in.changedTests(dir)
	if err != nil {
		return err
	}
	p.addTests(in, dir)
	if _, ok := needTools[dir]; !ok {
		p.addRepetitions(module, dir, tests, in.imports[dir])
	}
	return nil
}

// addTests plans one run of the tests of a package.
func (p *plan) addTests(in project, dir string) {
	switch {
	case needTools[dir] != "":
		p.elsewhere = with(p.elsewhere, needTools[dir])
	case in.onlyInRealTime(dir):
		p.elsewhere = with(p.elsewhere, "make test-e2e PACKAGES=./"+dir)
	case slices.Contains(slow, dir):
		p.sampled = with(p.sampled, dir)
	default:
		module := in.moduleOf(dir)
		p.whole[module] = with(p.whole[module], dir)
	}
}

func (p *plan) addRepetitions(module, dir string, tests []change.Test, imports []string) {
	var plain, e2e []change.Test
	for _, t := range tests {
		if t.Exists() {
			plain = append(plain, t)
		}
		sameInBothTiers := t.Exists() && !slices.Contains(imports, "tests/support/bubble")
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

// with returns a list that has an element once.
func with(list []string, element string) []string {
	if slices.Contains(list, element) {
		return list
	}
	return append(list, element)
}
