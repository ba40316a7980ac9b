// Command check lints and tests what the present change touches, in about five minutes. Start it with make check.
// Package tests/support/change says what belongs to the change.
//
//	format     gofmt, on the changed files
//	types      all packages and their tests still compile for this system, in both tiers
//	tests      the changed packages, those whose tests name a changed file, and the checks of the sources and the manual
//	dependents a sample of the tests of whole servers, groups and recorded logs, if they import a changed package
//	lint       golangci-lint, on the changed packages
//	repeat     the new and edited tests, again and again: shuffled, under load, in both tiers and with other leaders
//
// A test that passes once on a quiet machine may still rely on an order, a leader or the speed of the CPU. The last step
// looks for that, before CI does. The exit status is 1 if a step has failed, and 2 if none could begin.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"diskv/tests/support/change"
)

func main() {
	var c checker
	flag.StringVar(&c.lint, "lint", "golangci-lint run", "the shell `command` that lints packages")
	flag.StringVar(&c.sample, "sample", "sample", "the `path` of the program tests/cmd/sample")
	flag.DurationVar(&c.repeatFor, "repeat", time.Minute, "how long to repeat the new tests")
	flag.Parse()
	if err := c.prepare(); err != nil {
		fmt.Fprintln(os.Stderr, "check:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	passed := c.run(ctx)
	stop()
	if !passed {
		os.Exit(1)
	}
}

// checker runs the steps of a plan.
type checker struct {
	lint, sample string
	repeatFor    time.Duration

	plan
}

func (c *checker) prepare() error {
	found, err := change.Find(".")
	if err != nil {
		return err
	}
	if err := os.Chdir(found.Root); err != nil {
		return err
	}
	fmt.Printf("Changed files since commit %.8s: %d. BASE=commit compares with another one.\n", found.Base, len(found.Files))
	imports, err := listImports()
	if err != nil {
		return err
	}
	c.plan, err = newPlan(project{".", imports, found.Tests}, found.Files)
	return err
}

// step is one kind of check.
type step struct {
	name  string
	count int // of the things that it checks
	unit  string
	run   func(context.Context) error
}

// failure returns the result of a step that has ended with an error.
func failure(ctx context.Context) string {
	if ctx.Err() != nil {
		return "interrupted"
	}
	return "FAILED"
}

// run runs all steps, also after a failure, and prints their table. It returns whether all have passed.
func (c *checker) run(ctx context.Context) bool {
	var report strings.Builder
	table := tabwriter.NewWriter(&report, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "STEP\tRESULT\tTIME\tCHECKED")
	passed := true
	for _, s := range c.steps() {
		began := time.Now()
		result := "ok"
		switch {
		case s.count == 0:
			result = "not needed"
		case ctx.Err() != nil:
			result = "not run"
			passed = false
		default:
			fmt.Printf("\n== %s\n", s.name)
			if err := s.run(ctx); err != nil {
				fmt.Println(err)
				result = failure(ctx)
				passed = false
			}
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%v\t%s: %d\n", s.name, result, time.Since(began).Round(time.Second), s.unit, s.count)
	}
	_ = table.Flush()
	fmt.Printf("\n%s", &report)
	for _, command := range c.elsewhere {
		fmt.Printf("These tests have not run, because they need more time or tools: %s\n", command)
	}
	return passed
}
