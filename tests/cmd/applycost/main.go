// Applycost compares the CPU time that two builds of the store need for plain commands, scripts and transactions.
// Run it with make bench-apply.
//
// The time of a command differs more between two runs on a busy machine than between two commits. So both builds run
// at once, as two processes that take turns every few milliseconds. A figure is the median of all batches. It counts the
// time of the thread that applies them, so it lacks the collector's background work. The test of this package holds
// the allocations instead.
//
// The other build is this source, compiled within another commit. So use only what the last release exports too.
//
// A profile includes the making of the commands. To hide that, use go tool pprof -focus 'member..apply' -relative_percentages.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	base := flag.String("base", "", "the other build of this `program`")
	run := flag.String("run", "", "a `regexp` that selects loads")
	profiles := flag.String("profiles", "", "a `directory` for a CPU profile of each load and build")
	name := flag.String("worker", "", "internal: be the worker for this `load`")
	profile := flag.String("profile", "", "internal: the `file` for the worker's CPU profile")
	flag.Parse()

	var err error
	if *name != "" {
		err = work(*name, *profile)
	} else {
		err = compareAll(*base, *run, *profiles)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "applycost:", err)
		os.Exit(1)
	}
}

func compareAll(base, run, profiles string) error {
	if base == "" {
		return errors.New("-base is missing: run make bench-apply")
	}
	selector, err := regexp.Compile(run)
	if err != nil {
		return err
	}
	selected := slices.DeleteFunc(slices.Clone(loads), func(l load) bool { return !selector.MatchString(l.name) })
	if len(selected) == 0 {
		return fmt.Errorf("no load matches %q", run)
	}
	if profiles != "" {
		if err := os.MkdirAll(profiles, 0o755); err != nil {
			return err
		}
	}
	fmt.Printf("%-16s %8s %8s %6s\n", "ns per request", "base", "this", "ratio")
	for _, l := range selected {
		if err := compare(l, base, profiles); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return nil
}

// compare measures a load with both builds, and prints its line.
func compare(l load, baseProgram, profiles string) (err error) {
	thisProgram, err := os.Executable()
	if err != nil {
		return err
	}
	base, err := startWorker(baseProgram, l, profilePath(profiles, l, "base"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, base.stop()) }()
	this, err := startWorker(thisProgram, l, profilePath(profiles, l, "this"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, this.stop()) }()

	for range l.batches / batchesPerTurn {
		if err := base.runTurn(); err != nil {
			return err
		}
		if err := this.runTurn(); err != nil {
			return err
		}
	}
	fmt.Printf("%-16s %8.0f %8.0f %6.2f\n", l.name, base.perRequest(), this.perRequest(), ratio(this, base))
	return nil
}

// profilePath returns the file for a profile, or "" without a directory.
func profilePath(dir string, l load, build string) string {
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, strings.ReplaceAll(l.name, "/", "-")+"."+build+".prof")
}
