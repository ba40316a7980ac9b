package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/vfs"
	"diskv/tests/crashstates"
)

// rebuild has the flags for rebuilding one state.
type rebuild struct {
	recording, variant, out string
	prefix                  int
}

func (a *app) enumerate() *cobra.Command {
	var (
		o     crashstates.Options
		r     rebuild
		quiet bool
	)
	cmd := &cobra.Command{
		Use: "enumerate", Short: "Recover from every state that a power cut may leave on a disk",
		Long: `enumerate runs workloads on nodes in this process and records every disk operation.
After each operation it builds the states that a power cut may leave: data without an fsync is
dropped, kept or torn. A node must start from each state with all acknowledged writes.

The first bad state ends the run. It is saved with the command that rebuilds it.`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.recording != "" {
				return r.build()
			}
			report, err := crashstates.Run(cmd.Context(), o, a.progress(quiet))
			if errors.As(err, new(*crashstates.Failure)) {
				_, _ = fmt.Fprintln(a.out, err)
				return errViolation
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(a.out, report)
			return err
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&o.Workloads, "workload", nil, "`names`: "+strings.Join(crashstates.Names(), ", ")+" (default all)")
	f.IntVar(&o.Rounds, "rounds", 5, "`number` of rounds of each workload")
	f.IntVar(&o.Chances, "chances", 2, "`number` of random variants of each kind after each operation")
	f.IntVar(&o.States, "states", 0, "approximate `number` of states for each workload; 0: all")
	f.Uint64Var(&o.Seed, "seed", 1, "`number` that determines the variants")
	f.StringVar(&o.Failures, "keep", "", "`directory` for a bad state (default: a new one)")
	f.BoolVar(&quiet, "quiet", false, "print no progress")
	f.StringVar(&r.recording, "rebuild", "", "`file` of a recording: build one state of it, and recover nothing")
	f.IntVar(&r.prefix, "prefix", 0, "with --rebuild: the `number` of operations before the cut")
	f.StringVar(&r.variant, "variant", "dropped", "with --rebuild: the `name` of the variant")
	f.StringVar(&r.out, "out", "", "with --rebuild: the new `directory`")
	return cmd
}

// build creates the state that the flags describe.
func (r *rebuild) build() error {
	if r.out == "" {
		return cli.Usage("--rebuild needs --out, a directory that does not exist")
	}
	v, err := vfs.ParseVariant(r.variant)
	if err != nil {
		return cli.Usage("--variant: %w", err)
	}
	if err := os.Mkdir(r.out, 0o750); err != nil {
		return err
	}
	return crashstates.Rebuild(r.recording, r.prefix, v, r.out)
}

// progress returns a function that prints the progress every few seconds.
func (a *app) progress(quiet bool) crashstates.Progress {
	if quiet {
		return nil
	}
	var printed time.Time
	return func(workload string, prefix, operations, states int) {
		if time.Since(printed) < 5*time.Second {
			return
		}
		printed = time.Now()
		_, _ = fmt.Fprintf(a.err, "%s: operation %d of %d, %d states\n", workload, prefix, operations, states)
	}
}
