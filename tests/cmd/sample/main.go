// Command sample runs this turn's sample of the tests of a package. It stands between go test and each test program:
//
//	TURN=5 go test -exec "$PWD/bin/sample -of 8" ./server
//
// The sample has one test in eight here, and the tests that the present change has added or edited. Packages
// tests/support/turn and tests/support/change have the rules. A last line gives the size of the sample and its CPU time.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"diskv/tests/support/change"
	"diskv/tests/support/turn"
)

// few is a number of tests that is not worth a sample. A small package thus runs whole, and so do the changed tests of a large one.
// If more have changed, they take turns too, because CI would otherwise run out of time.
const few = 12

// shareOfFew returns the share that leaves up to about [few] of some tests.
func shareOfFew(tests int) int { return max((tests+few-1)/few, 1) }

// shares says of how many tests the sample takes one.
type shares struct {
	plain int // of the tests of the default tier
	e2e   int // of those that exist only with the tag e2e; 0 if the program lacks that tag
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("sample: ")
	var s shares
	flag.IntVar(&s.plain, "of", 1, "take at least one in `n` tests of the default tier")
	flag.IntVar(&s.e2e, "e2e", 0, "the program has the tag e2e; take at least one in `n` tests that need it")
	flag.Parse()
	if flag.NArg() == 0 || s.plain < 1 || s.e2e < 0 {
		log.Fatal(`usage: go test -exec "sample -of N [-e2e N]" PACKAGE, where N is at least 1`)
	}
	all, err := change.TestsIn(".")
	if err != nil {
		log.Fatal(err)
	}
	changed, err := changedHere()
	if err != nil {
		log.Fatal(err)
	}
	taken, left := s.divide(all, changed)

	program := exec.Command(flag.Arg(0), withSkip(flag.Args()[1:], left)...)
	program.Stdout = os.Stdout
	program.Stderr = os.Stderr
	err = program.Run()
	if _, failed := errors.AsType[*exec.ExitError](err); err != nil && !failed {
		log.Fatal(err)
	}
	state := program.ProcessState
	name := strings.TrimSuffix(filepath.Base(flag.Arg(0)), ".test")
	fmt.Printf("sample: %s, %d of %d tests, %.0f CPU seconds\n", name, len(taken), len(taken)+len(left), (state.UserTime() + state.SystemTime()).Seconds())
	if err != nil {
		log.Fatal(err)
	}
}

// changedHere returns the new and edited tests of the working directory.
func changedHere() ([]change.Test, error) {
	if _, sampled := turn.Number(); !sampled {
		return nil, nil // everything runs, also without git
	}
	c, err := change.Find(".")
	if err != nil {
		return nil, err
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	here, err = filepath.EvalSymlinks(here) // as git has done for the root
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Rel(c.Root, here)
	if err != nil {
		return nil, err
	}
	return c.Tests(dir)
}

// divide returns the tests of the sample, and the others that the program has.
func (s shares) divide(all, changed []change.Test) (taken, left []change.Test) {
	needTag := slices.DeleteFunc(slices.Clone(all), func(t change.Test) bool { return t.Exists() })
	s.plain = min(s.plain, shareOfFew(len(all)-len(needTag)))
	s.e2e = min(s.e2e, shareOfFew(len(needTag)))
	for _, t := range all {
		share := s.of(t)
		if slices.ContainsFunc(changed, func(c change.Test) bool { return c.Name == t.Name }) {
			share = min(share, shareOfFew(len(changed)))
		}
		switch {
		case share == 0:
		case turn.Takes(t.Name, share):
			taken = append(taken, t)
		default:
			left = append(left, t)
		}
	}
	return taken, left
}

// of returns the share that applies to a test, or 0 if the program lacks it.
func (s shares) of(t change.Test) int {
	switch {
	case s.e2e > 0 && !t.Exists("e2e"):
		return 0
	case t.Exists():
		return s.plain
	}
	return s.e2e
}

// withSkip returns the arguments of a test program, so that it also skips some tests.
func withSkip(args []string, tests []change.Test) []string {
	if len(tests) == 0 {
		return args
	}
	const skip = "-test.skip="
	pattern := change.Pattern(tests)
	for _, arg := range args {
		if given, ok := strings.CutPrefix(arg, skip); ok && given != "" {
			pattern += "|" + given
		}
	}
	return append(slices.Clone(args), skip+pattern) // the last one counts
}
