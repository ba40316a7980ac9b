package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/crashreplay/internal/powercut"
	"diskv/cmd/crashreplay/internal/volume"
	"diskv/cmd/internal/cli"
	"diskv/tests/support/process"
)

func (a *app) powercut() *cobra.Command {
	var (
		o        powercut.Options
		programs string
		quiet    bool
	)
	cmd := &cobra.Command{
		Use: "powercut", Short: "Cut the power of members on real file systems; needs root",
		Long: powercutHelp(), Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := o.Check(); err != nil {
				return cli.Usage("%w", err)
			}
			if !cmd.Flags().Changed("seed") {
				o.Seed = uint64(rand.Uint32())
			}
			if o.Dir == "" {
				o.Dir = free(fmt.Sprint("crashreplay-powercut-", o.Seed))
			}
			o.Log = a.err
			if quiet {
				o.Log = io.Discard
			}
			o.Programs, err = findPrograms(programs)
			if err != nil {
				return fmt.Errorf("%w: run make build, or name the directory of diskvd and diskvlog with --programs", err)
			}
			return a.cutPower(cmd, o)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&o.FileSystems, "file-systems", []string{"ext4", "xfs", "btrfs"}, "`names`: "+strings.Join(volume.Names(), ", "))
	f.StringSliceVar(&o.Scenarios, "scenarios", nil, "`names` of the scenarios (default all)")
	f.IntVar(&o.Rounds, "rounds", 16, "`number` of rounds on each file system; a round has one or two cuts")
	f.Uint64Var(&o.Seed, "seed", 0, "`number` that determines the scenarios and the losses (default: random)")
	f.BoolVar(&o.Control, "control", false, "build a diskvd without fdatasync, and require that it loses writes; needs Go and the sources")
	f.StringVar(&o.Dir, "dir", "", "new `directory` for the files of a failure (default crashreplay-powercut-SEED)")
	f.StringVar(&programs, "programs", "", "`directory` of diskvd and diskvlog (default: that of this program)")
	f.BoolVar(&quiet, "quiet", false, "print only the report")
	return cmd
}

func powercutHelp() string {
	var b strings.Builder
	b.WriteString(`powercut runs single nodes and groups on real file systems, and cuts their power under load.
Each member must come back by itself, with every acknowledged write. The drives are simulated
in memory, and lose a random part of what was not flushed. No real disk is touched.

It needs root, FUSE, loop devices, and mkfs for each file system.

Scenarios:`)
	for _, s := range powercut.Scenarios {
		_, _ = fmt.Fprintf(&b, "\n  %-11s %s", s.Name, s.Text)
	}
	return b.String()
}

// cutPower runs the test and prints its report.
func (a *app) cutPower(cmd *cobra.Command, o powercut.Options) error {
	report, err := powercut.Run(cmd.Context(), o)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprint(a.out, report)
	if !report.Passed() {
		return errViolation
	}
	return nil
}

// findPrograms returns the named directory or that of this program, if it has diskvd and diskvlog.
func findPrograms(dir string) (process.Programs, error) {
	if dir == "" {
		self, err := os.Executable()
		if err != nil {
			return "", err
		}
		dir = filepath.Dir(self)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for _, name := range []string{"diskvd", "diskvlog"} {
		if _, err := exec.LookPath(filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	return process.Programs(dir), nil
}
