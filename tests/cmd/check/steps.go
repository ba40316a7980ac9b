package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// share says of how many tests of a sampled package one runs.
const share = 8

var goTool = cmp.Or(os.Getenv("GO"), "go")

func (c *checker) steps() []step {
	repeated := 0
	for _, r := range c.repeated {
		repeated += len(r.tests)
	}
	return []step{
		{"format", len(c.sources), "files", c.checkFormat},
		{"types", len(c.compiled), "modules", c.checkTypes},
		{"tests", count(c.whole), "packages", c.testWhole},
		{"dependents", len(c.sampled), "packages", c.testSamples},
		{"lint", count(c.linted), "packages", c.lintPackages},
		{"repeat", repeated, "tests", c.repeatTests},
	}
}

func count(packages map[string][]string) (n int) {
	for _, dirs := range packages {
		n += len(dirs)
	}
	return n
}

func (c *checker) checkFormat(ctx context.Context) error {
	out, err := command(ctx, ".", "gofmt", slices.Concat([]string{"-l"}, c.sources)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%sgofmt: %w", out, err)
	}
	if len(out) > 0 {
		return fmt.Errorf("%sThese files are not formatted: run make fmt", out)
	}
	return nil
}

// checkTypes uses go vet with a trivial analyzer, which is much cheaper than to compile each test. Unchanged packages are in its cache.
func (c *checker) checkTypes(ctx context.Context) error {
	for _, module := range c.compiled {
		for _, tags := range []string{"", "e2e,packages"} {
			if err := show(command(ctx, module, goTool, "vet", "-buildtag", "-tags="+tags, "./...")); err != nil {
				return err
			}
		}
	}
	return nil
}

// testWhole leaves out the packages whose files all need the tag e2e, because go test would refuse their names.
func (c *checker) testWhole(ctx context.Context) error {
	return eachModule(c.whole, func(module string, packages []string) error {
		const format = "{{if or .GoFiles .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"
		list := command(ctx, module, goTool, slices.Concat([]string{"list", "-e", "-f", format}, packages)...)
		list.Stderr = os.Stderr
		out, err := list.Output()
		if err != nil || len(strings.Fields(string(out))) == 0 {
			return err
		}
		return show(command(ctx, module, goTool, slices.Concat([]string{"test", "-vet=off", "-count=1"}, strings.Fields(string(out)))...))
	})
}

func (c *checker) testSamples(ctx context.Context) error {
	args := []string{"test", "-vet=off", "-count=1", "-exec", fmt.Sprintf("'%s' -of %d", c.sample, share)}
	return show(command(ctx, ".", goTool, slices.Concat(args, relative(".", c.sampled))...))
}

func (c *checker) lintPackages(ctx context.Context) error {
	return eachModule(c.linted, func(module string, packages []string) error {
		return show(command(ctx, module, "sh", slices.Concat([]string{"-c", c.lint + ` "$@"`, "lint"}, packages)...))
	})
}

// eachModule calls a function for each module, with the patterns of its packages.
func eachModule(packages map[string][]string, do func(module string, patterns []string) error) error {
	var errs []error
	for _, module := range slices.Sorted(maps.Keys(packages)) {
		errs = append(errs, do(module, relative(module, packages[module])))
	}
	return errors.Join(errs...)
}

// relative returns the patterns by which go finds packages from the directory of their module.
func relative(module string, dirs []string) (patterns []string) {
	for _, dir := range dirs {
		path, _ := filepath.Rel(module, dir)
		patterns = append(patterns, "./"+path)
	}
	return patterns
}

// listImports returns, for each package with tests, the packages of this module that these are built from.
func listImports() (map[string][]string, error) {
	const format = `{{if eq .Name "main"}}{{.ImportPath}} {{join .Deps " "}}{{end}}`
	list := exec.Command(goTool, "list", "-e", "-test", "-tags", "e2e", "-f", format, "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	imports := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		var dirs []string
		for name := range strings.FieldsSeq(line) {
			if dir, ok := strings.CutPrefix(name, "diskv/"); ok {
				dirs = append(dirs, dir)
			}
		}
		if len(dirs) > 0 && strings.HasSuffix(dirs[0], ".test") {
			imports[strings.TrimSuffix(dirs[0], ".test")] = dirs[1:]
		}
	}
	return imports, nil
}

// command prepares a program that ends with the context, together with all that it has started.
func command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// show runs a command, and lets its output through.
func show(cmd *exec.Cmd) error {
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", cmd.Args[0], err)
	}
	return nil
}
