package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"diskv/tests/support/turn"
)

const (
	// presentName is the name of the build that is judged.
	presentName = "now"
	// firstWithProxy is the release that has added diskvd proxy.
	firstWithProxy = "0.6"
	// turns is the number of samples that together have all cases. One must take less than a minute.
	turns = 7
)

var releaseName = regexp.MustCompile(`^[0-9]+\.[0-9]+$`)

// build is a directory with the programs of a release, or of this checkout.
type build struct{ name, dir string }

// server returns the path of diskvd. It always has a slash, so that nobody searches PATH for it.
func (b build) server() string { return filepath.Clean(b.dir) + "/diskvd" }

// compareReleases orders names such as 0.9 and 0.10.
func compareReleases(a, b string) int {
	var x, y [2]int
	_, _ = fmt.Sscanf(a, "%d.%d", &x[0], &x[1]) // releaseName has checked the form
	_, _ = fmt.Sscanf(b, "%d.%d", &y[0], &y[1])
	return slices.Compare(x[:], y[:])
}

// options are the flags of a run.
type options struct {
	present  build
	releases []build // the oldest first
	names    *regexp.Regexp
	record   bool
	list     bool
}

// parseOptions reads the command line. It writes the answer to -help to out.
func parseOptions(args []string, out io.Writer) (options, error) {
	o := options{present: build{name: presentName}}
	flags := flag.NewFlagSet("regress", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&o.present.dir, "build", "bin", "the `directory` with the programs of this checkout")
	flags.Func("release", "run an earlier release too, given as `NAME=DIR`; may be repeated", o.addRelease)
	flags.BoolVar(&o.record, "record", false, "write the counts of the releases to "+recordPath)
	flags.BoolVar(&o.list, "list", false, "list the programs and their settings, and run nothing")
	pattern := flags.String("run", "", "take only the programs whose names match this `regexp`, in all their settings")
	err := flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		flags.SetOutput(out)
		flags.Usage()
		return o, err
	case err != nil:
		return o, fmt.Errorf("%w; -help lists the flags", err)
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: select programs with -run", flags.Arg(0))
	case o.record && len(o.releases) == 0:
		return o, errors.New("-record needs the releases: add -release NAME=DIR for each")
	}
	o.names, err = regexp.Compile(*pattern)
	if err != nil {
		return o, fmt.Errorf("-run: %w", err)
	}
	return o, nil
}

func (o *options) addRelease(text string) error {
	name, dir, _ := strings.Cut(text, "=")
	if !releaseName.MatchString(name) || dir == "" {
		return errors.New("give a release and the directory of its programs, as in 0.6=DIR")
	}
	if slices.ContainsFunc(o.releases, func(b build) bool { return b.name == name }) {
		return fmt.Errorf("give release %s only once", name)
	}
	o.releases = append(o.releases, build{name, dir})
	slices.SortFunc(o.releases, func(a, b build) int { return compareReleases(a.name, b.name) })
	return nil
}

// selectCases returns the cases of this run. Only a run without -release, -run and -list takes a sample.
func (o *options) selectCases() (cases []testCase, _ error) {
	sampled := len(o.releases) == 0 && o.names.String() == "" && !o.list
	if text := os.Getenv("TURN"); sampled && text != "" && text != "all" {
		if _, err := strconv.ParseUint(text, 10, 63); err != nil { // package turn would panic
			return nil, fmt.Errorf("TURN=%q: give a whole number, or all", text)
		}
	}
	for i, c := range allCases() {
		if o.names.MatchString(c.name) && (!sampled || turn.TakesIndex(i, turns)) {
			cases = append(cases, c)
		}
	}
	if len(cases) == 0 {
		return nil, fmt.Errorf("no program matches -run %q: go run ./tests/cmd/regress -list shows their names", o.names)
	}
	return cases, nil
}

// checkFiles returns an error if a file is missing that the run would need.
func (o *options) checkFiles() error {
	for _, b := range append([]build{o.present}, o.releases...) {
		if _, err := exec.LookPath(b.server()); err != nil {
			return fmt.Errorf("%s is no program: build it with make build, or name another directory", b.server())
		}
	}
	if _, err := os.Stat(recordPath); o.record && err != nil {
		return fmt.Errorf("-record: %w: run it in the root of the repository", err)
	}
	return nil
}
