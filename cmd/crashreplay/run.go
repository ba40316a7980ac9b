package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/process"
	"diskv/tests/support/process/replay"
)

// settings has the flags common to run and replay.
type settings struct {
	dir, binary string
	keep, quiet bool
}

func (s *settings) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&s.dir, "dir", "", "new `directory` for all files of the run (default crashreplay-SCENARIO-SEED)")
	f.StringVar(&s.binary, "binary", "", "`path` of diskvd (default: beside this program, or a new build)")
	f.BoolVar(&s.keep, "keep", false, "keep the history and the data directories of a run that passed, too")
	f.BoolVar(&s.quiet, "quiet", false, "print only the report")
}

func (a *app) runCommand() *cobra.Command {
	var (
		s settings
		o replay.Options
	)
	cmd := &cobra.Command{
		Use: "run", Short: "Run a scenario", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Check(); err != nil {
				return cli.Usage("%w", err)
			}
			if !cmd.Flags().Changed("seed") {
				o.Seed = uint64(rand.Uint32())
			}
			if s.dir == "" {
				s.dir = free(fmt.Sprintf("crashreplay-%s-%d", o.Scenario, o.Seed))
			}
			return a.execute(cmd, s, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Scenario, "scenario", "mixed", "`name` of the scenario, see crashreplay list")
	f.DurationVar(&o.Duration, "duration", time.Minute, "time with faults; the last checks follow")
	f.Uint64Var(&o.Seed, "seed", 0, "`number` that determines the faults (default: random)")
	f.IntVar(&o.Members, "members", 5, "`number` of members of each group")
	f.IntVar(&o.Clients, "clients", 12, "`number` of Go clients; the run adds plain clients at every member")
	f.BoolVar(&o.NoLocalReads, "no-local-reads", false, "turn the setting local-reads off")
	f.BoolVar(&o.ValuesOnDisk, "values-on-disk", false, "turn that setting and list-spill-bytes on, and write values and lists that move to the disk")
	s.flags(cmd)
	return cmd
}

func (a *app) replay() *cobra.Command {
	var s settings
	cmd := &cobra.Command{
		Use: "replay DIR", Short: "Repeat the faults of a saved run, with the same members and intervals",
		Args: cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := replay.ReadOptions(args[0])
			if err != nil {
				return err
			}
			if s.dir == "" {
				s.dir = free(filepath.Clean(args[0]) + "-replay")
			}
			return a.execute(cmd, s, o)
		},
	}
	s.flags(cmd)
	return cmd
}

// free returns an unused file name: the given one, or the same with a number appended.
func free(name string) string {
	for n := 1; ; n++ {
		numbered := name
		if n > 1 {
			numbered += fmt.Sprintf(".%d", n)
		}
		if _, err := os.Stat(numbered); errors.Is(err, os.ErrNotExist) {
			return numbered
		}
	}
}

// execute runs the scenario and prints the result.
func (a *app) execute(cmd *cobra.Command, s settings, o replay.Options) error {
	var err error
	o.Dir, err = filepath.Abs(s.dir)
	if err != nil {
		return err
	}
	o.Log = a.err
	if s.quiet {
		o.Log = io.Discard
	}
	o.Binary, err = findServer(s.binary)
	if err != nil {
		return fmt.Errorf("%w: name diskvd with --binary", err)
	}
	result, err := replay.Run(cmd.Context(), o)
	if err != nil {
		return fmt.Errorf("%w (see %s)", err, o.Dir)
	}
	_, _ = fmt.Fprint(a.out, "\n", result)
	if result.Violation != nil {
		return errViolation
	}
	if s.keep {
		return nil
	}
	return result.Tidy()
}

// findServer returns the named diskvd, the one beside this program, or a new build.
func findServer(named string) (string, error) {
	if named != "" {
		return exec.LookPath(named)
	}
	if self, err := os.Executable(); err == nil {
		if beside, err := exec.LookPath(filepath.Join(filepath.Dir(self), "diskvd")); err == nil {
			return beside, nil
		}
	}
	return process.Binary()
}
