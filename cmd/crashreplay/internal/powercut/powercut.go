// Package powercut cuts the power of diskvd processes on real file systems. It needs Linux and root.
//
// The other tests of power cuts replace the file system with a model, so they cannot find a wrong assumption about
// ext4, XFS or btrfs. Here the kernel's own code runs, and only the drive below it is a model: see the packages
// volume and drive.
//
// A run tests its file systems at the same time. On each it plays several series: a new single node or group, with
// or without values-on-disk, under the clients of package workload. Each round of a series is one of the
// [Scenarios], and cuts the power of all members at once. Afterwards:
//
//   - The kernel mounts each file system without a repair.
//   - diskvlog verify finds at most a torn end of the log.
//   - Every member becomes ready by itself. Only one with a bad sector may count its disk as lost.
//   - Every member returns the newest acknowledged writes, and all histories of the workload are linearizable.
//
// The seed determines the scenarios and the kinds of loss, but not the timing. A violation ends the test of its file
// system, and leaves a directory:
//
//	violation.txt   the violation
//	cuts.log        each round, and what each drive has lost
//	member-N.log    the output of a member
//	member-N/       the files of its volume
//
// A test that cannot fail proves nothing. So the control plays plain cuts with a diskvd that never calls fdatasync,
// and passes only if that loses acknowledged writes or damages its log.
package powercut

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/cmd/crashreplay/internal/volume"
	"diskv/tests/support/process"
)

// Options configures a run.
type Options struct {
	FileSystems []string
	Scenarios   []string // all by default
	Rounds      int      // on each file system
	Seed        uint64
	Control     bool

	Programs process.Programs // diskvd and diskvlog
	Dir      string           // a new directory, which stays only after a failure
	Log      io.Writer        // receives a line for each series

	systems   []volume.System
	scenarios []Scenario
	server    string // the path of diskvd, or of the control
}

// ScenarioNames returns the names of the [Scenarios].
func ScenarioNames() (names []string) {
	for _, s := range Scenarios {
		names = append(names, s.Name)
	}
	return names
}

// Check returns an error for invalid options. It names them by their flags.
func (o Options) Check() error { return o.resolve() }

// resolve looks the names up.
func (o *Options) resolve() error {
	if o.Rounds < 1 {
		return fmt.Errorf("--rounds %d: must be above 0", o.Rounds)
	}
	if len(o.FileSystems) == 0 {
		return errors.New("--file-systems: name at least one")
	}
	for i, name := range o.FileSystems {
		system, err := volume.Find(name)
		if err != nil {
			return fmt.Errorf("--file-systems %w", err)
		}
		if slices.Contains(o.FileSystems[:i], name) {
			return fmt.Errorf("--file-systems: %s is named twice", name)
		}
		o.systems = append(o.systems, system)
	}
	if o.Control && len(o.Scenarios) > 0 {
		return errors.New("--control plays only the scenario load: omit --scenarios")
	}
	for _, name := range o.Scenarios {
		i := slices.Index(ScenarioNames(), name)
		if i < 0 {
			return fmt.Errorf("--scenarios %q: must be one of %s", name, strings.Join(ScenarioNames(), ", "))
		}
		o.scenarios = append(o.scenarios, Scenarios[i])
	}
	switch {
	case o.Control:
		o.scenarios = Scenarios[:1]
	case o.scenarios == nil:
		o.scenarios = Scenarios
	}
	return nil
}

// Run tests the file systems. The report contains any violation. An error comes from this program or the machine.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.resolve(); err != nil {
		return nil, err
	}
	for _, system := range o.systems {
		if err := system.Available(); err != nil {
			return nil, err
		}
	}
	o.server = o.Programs.Server()
	if o.Control {
		built, err := os.MkdirTemp("", "diskv-control-")
		if err != nil {
			return nil, err
		}
		defer func() { _ = os.RemoveAll(built) }()
		o.server, err = buildControl(ctx, built)
		if err != nil {
			return nil, err
		}
	}
	if err := os.Mkdir(o.Dir, 0o750); err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(o.Dir) }() // fails if a series has left its files
	return o.testAll(ctx)
}

func (o *Options) testAll(ctx context.Context) (*Report, error) {
	report, begun := &Report{Control: o.Control, Seed: o.Seed}, time.Now()
	progress := log.New(o.Log, "", 0)
	errs := make([]error, len(o.systems))
	var tests sync.WaitGroup
	for i, system := range o.systems {
		result := &Result{FileSystem: system.Name}
		report.Results = append(report.Results, result)
		tests.Go(func() { errs[i] = o.test(ctx, system, result, progress) })
	}
	tests.Wait()
	report.Took = time.Since(begun)
	if ctx.Err() != nil {
		errs = append(errs, fmt.Errorf("interrupted: %w", context.Cause(ctx)))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, report.violations())
	}
	for _, result := range report.Results {
		if o.Control && report.expects(result) {
			_ = os.RemoveAll(result.Dir) // nobody needs the files of an intended loss
			result.Dir = ""
		}
	}
	return report, nil
}

// test plays all series on one file system, up to the first violation.
func (o *Options) test(ctx context.Context, system volume.System, result *Result, progress *log.Logger) error {
	// The name gives each file system a plan of its own, whichever others the run has.
	stream := uint64(slices.Index(volume.Names(), system.Name))
	played := 0
	for i, sc := range plan(o.Rounds, o.scenarios, rand.New(rand.NewPCG(o.Seed, stream))) {
		dir := filepath.Join(o.Dir, fmt.Sprintf("%s-%d-%v", system.Name, i+1, sc.layout))
		if err := playSeries(ctx, o, system, sc, dir, result); err != nil {
			return fmt.Errorf("%s: %w", system.Name, err)
		}
		if result.Violation != nil || ctx.Err() != nil {
			return nil
		}
		played += len(sc.rounds)
		progress.Printf("%s: %d of %d rounds", system.Name, played, o.Rounds)
	}
	return nil
}
